// The server's version. Monitoring tools and clients compare the text before the first dash or comma with Apache ZooKeeper's
// releases. So the text begins with the compatible release, and our own name and version follow the dash.

/** The Apache ZooKeeper release whose protocol, file formats and outputs this server follows. */
export const COMPATIBLE_RELEASE = '3.9.5'

/** Version of this server; equal to the version of its package. */
export const SERVER_VERSION = '0.12.0'

/** The build date of this version, as `yyyy-MM-dd HH:mm` in UTC. Update it together with `SERVER_VERSION`. */
export const BUILT_ON = '2027-01-09 00:00'

/** The whole text, in the shape that monitors parse: `3.9.5-tskeeper.0.12.0, built on 2027-01-09 00:00 UTC`. */
export const VERSION_TEXT: string = `${COMPATIBLE_RELEASE}-tskeeper.${SERVER_VERSION}, built on ${BUILT_ON} UTC`
