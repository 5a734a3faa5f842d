// Puts a site on disk, and runs Apache's server, `doctor` and our launcher there as the site's user.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { chmodSync, cpSync, mkdirSync, openSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { HOME, type Site } from './sites.ts'

const REPOSITORY = join(import.meta.dirname, '../../..')
const NOBODY = 65534
/** Debian's logger comes first, so that every release writes its audit lines to its output. */
const LOGGER = '/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-simple.jar'
const DEBIAN = '/usr/share/java/zookeeper.jar:/usr/share/java/servlet-api.jar'
/** Passes the flags as Apache's `zkServer.sh` does: a shell reads the script, and splits the variable at spaces. */
const APACHE_LAUNCHER = `. "$1"; set -f; exec java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -cp "$2" $3 \
  $SERVER_JVMFLAGS org.apache.zookeeper.server.quorum.QuorumPeerMain "$4"`

export interface Outcome {
  readonly status: number | null
  readonly output: string
}

export class Stage {
  readonly home: string
  private readonly installation: string
  private readonly programs: string
  private readonly classPath: string

  /** Copies the programs into `directory`, because the checkout may be closed to other users. */
  constructor(directory: string, otherClassPath: string | null) {
    this.home = join(directory, 'site')
    this.installation = join(directory, 'tskeeper')
    this.programs = join(directory, 'programs')
    chmodSync(directory, 0o755)
    cpSync(join(REPOSITORY, 'bin'), join(this.installation, 'bin'), { recursive: true })
    cpSync(join(REPOSITORY, 'dist/bundle'), join(this.installation, 'bundle'), { recursive: true })
    cpSync(process.execPath, join(this.programs, 'node'))
    if (otherClassPath !== null) cpSync(dirname(otherClassPath), this.programs, { recursive: true })
    this.classPath = `${LOGGER}:${otherClassPath === null ? DEBIAN : join(this.programs, '*')}`
  }

  /** Replaces the previous site. `conf` belongs to root. */
  create(site: Site): void {
    for (const path of [this.home, join(this.installation, 'logs')]) rmSync(path, { recursive: true, force: true })
    for (const name of ['data/version-2', 'logs', 'elsewhere']) mkdirSync(join(this.home, name), { recursive: true })
    writeFileSync(join(this.home, 'data/myid'), '1\n')
    execFileSync('chown', ['-R', site.user, this.home])
    mkdirSync(join(this.home, 'conf'))
    const jaas = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_app="secret"; };\n'
    writeFileSync(join(this.home, 'conf/jaas.conf'), jaas)
    this.configure(site)
    this.configure(site, this.apacheConfig)
    utimesSync(this.apacheConfig, 0, 0)
  }

  configure(site: Site, config: string = this.ourConfig(site)): void {
    const { lines, script, scriptFlags, logDirectory, lineEnd } = site
    execFileSync('chown', [site.ownsDataDir ? site.user : 'root', join(this.home, 'data')])
    mkdirSync(dirname(config), { recursive: true })
    const write = (path: string, texts: readonly string[]): void =>
      writeFileSync(path, texts.map((text) => text.replaceAll(HOME, this.home) + lineEnd).join(''))
    write(
      config,
      [...lines].map(([key, value]) => `${key}=${value}`),
    )
    write(join(dirname(config), script), [
      ...(logDirectory === null ? [] : [`ZOO_LOG_DIR=${logDirectory}`]),
      ...(scriptFlags.size === 0 ? [] : [`export SERVER_JVMFLAGS="${flagText(scriptFlags)}"`]),
    ])
  }

  startApache(site: Site): ChildProcess {
    const unitFlags = flagText(site.unitFlags).replaceAll(HOME, this.home)
    const args = [
      '-c',
      APACHE_LAUNCHER,
      'bash',
      join(this.home, 'conf', site.script),
      this.classPath,
      unitFlags,
      this.apacheConfig,
    ]
    const output = openSync(join(this.home, 'apache.out'), 'w')
    return spawn('bash', args, { ...this.optionsOf(site.user), stdio: ['ignore', output, output] })
  }

  askDoctor(site: Site, pid: number | undefined): Outcome {
    const config = this.ourConfig(site)
    const args = ['--config', dirname(config), 'doctor', '--config', config, '--pid', `${pid}`]
    return this.run('tskeeper', args, site.isDoctorRunByRoot ? 'root' : site.user, this.home)
  }

  control(site: Site, command: 'start' | 'stop'): Outcome {
    const cwd = site.isStartedElsewhere ? join(this.home, 'elsewhere') : this.home
    return this.run('zkServer.sh', ['--config', dirname(this.ourConfig(site)), command], site.user, cwd)
  }

  private ourConfig({ hasOwnConfig }: Site): string {
    return hasOwnConfig ? join(this.home, 'copy/zoo.cfg') : this.apacheConfig
  }

  private get apacheConfig(): string {
    return join(this.home, 'conf/zoo.cfg')
  }

  private run(program: string, args: readonly string[], user: Site['user'], cwd: string): Outcome {
    const path = join(this.installation, 'bin', program)
    const { status, stdout, stderr } = spawnSync(path, args, { ...this.optionsOf(user), cwd, encoding: 'utf8' })
    return { status, output: stdout + stderr }
  }

  private optionsOf(user: Site['user']): { uid: number; gid: number; cwd: string; env: Record<string, string> } {
    const id = user === 'root' ? 0 : NOBODY
    return { uid: id, gid: id, cwd: this.home, env: { USER: user, PATH: `${this.programs}:/usr/bin:/bin` } }
  }
}

function flagText(flags: ReadonlyMap<string, string>): string {
  return [...flags].map(([name, value]) => `-D${name}=${value}`).join(' ')
}
