/**
 * The variables that the image sets, given the `PATH` of its base. The tests of the chart run without an image and use these, and
 * image.test.ts compares them with the built image. All releases so far have the same ones.
 */
export function imageVariables(basePath: string): Record<string, string> {
  return {
    PATH: `/opt/tskeeper/bin:${basePath}`,
    ZOO_CONF_DIR: '/conf',
    ZOOCFGDIR: '/conf',
    ZOO_DATA_DIR: '/data',
    ZOO_DATA_LOG_DIR: '/datalog',
    ZOO_LOG_DIR: '/logs',
  }
}
