// Tests the Debian and RPM packages that `npm run release:linux` has built.

import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { reachableFrom } from '../../../scripts/manual.ts'

const RELEASE = fileURLToPath(new URL('../../../release/', import.meta.url))

function packageOf(ending: string): string {
  const name = readdirSync(RELEASE).find((file) => file.endsWith(ending))
  if (name === undefined) throw new Error(`release/ has no ${ending}: run npm run release:linux`)
  return join(RELEASE, name)
}

function run(program: string, ...words: string[]): string {
  return execFileSync(program, words, { encoding: 'utf8' })
}

test('the program and its configuration are installed at the expected paths', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-deb-'))
  try {
    run('dpkg-deb', '--extract', packageOf('.deb'), folder)
    const units = readdirSync(join(folder, 'usr/lib/systemd/system'))
    expect(units).toEqual(['tskeeper-backup.service', 'tskeeper-backup.timer', 'tskeeper.service', 'tskeeper@.service'])
    for (const unit of units.filter((name) => name.endsWith('.service'))) {
      const text = readFileSync(join(folder, 'usr/lib/systemd/system', unit), 'utf8')
      expect(existsSync(join(folder, /^ExecStart=(\S+)/m.exec(text)?.[1] ?? 'nothing')), unit).toBe(true)
    }
    expect(readlinkSync(join(folder, 'opt/tskeeper/conf'))).toBe('/etc/tskeeper')
    expect(existsSync(join(folder, 'etc/tskeeper/zoo.cfg'))).toBe(true)
    expect(run('sh', join(folder, 'opt/tskeeper/bin/tskeeper'), 'version')).toContain('tskeeper')
    // A dead link throws.
    expect(reachableFrom(folder, 'opt/tskeeper/docs/README.md')).toContain('usr/share/tskeeper/monitoring')
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})

test('the packages include the binding for Kerberos, and recommend its library', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-deb-'))
  try {
    run('dpkg-deb', '--extract', packageOf('.deb'), folder)
    const bundle = join(folder, 'opt/tskeeper/bundle')
    expect(readdirSync(join(bundle, 'node_modules/@koromix'))).toEqual(['koffi-linux-arm64', 'koffi-linux-x64'])
    const program = `import { Kerberos } from '@tskeeper/kerberos'; console.log((await new Kerberos().defaults()).keytab)`
    const env = { ...process.env, KRB5_KTNAME: 'FILE:/chosen.keytab' }
    const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], {
      cwd: bundle,
      env,
      encoding: 'utf8',
    })
    expect(output).toBe('FILE:/chosen.keytab\n')
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  expect(run('dpkg-deb', '--field', packageOf('.deb'), 'Recommends')).toBe('libgssapi-krb5-2\n')
  expect(run('rpm', '-qp', '--recommends', packageOf('.rpm'))).toBe('krb5-libs\n')
})

test('other users cannot read the files that may contain passwords', () => {
  const deb = packageOf('.deb')
  const rpm = packageOf('.rpm')
  expect(run('dpkg-deb', '--contents', deb)).toMatch(/^-rw-r----- .* \.\/etc\/tskeeper\/zoo\.cfg$/m)
  expect(run('rpm', '-qp', '--queryformat', '[%{FILEMODES:perms} %{FILENAMES}\\n]', rpm)).toContain(
    '-rw-r----- /etc/tskeeper/zoo.cfg\n',
  )
  // Inspect the script that creates the environment files. Running it would add a user to this machine.
  expect(run('dpkg-deb', '--info', deb, 'postinst')).toContain('install -T -m 640 -g tskeeper /dev/null')
})

test('removing the package also disables the timer and the instances of the template unit', () => {
  const root = mkdtempSync(join(tmpdir(), 'tskeeper-deb-'))
  try {
    run('dpkg-deb', '--extract', packageOf('.deb'), root)
    const systemctl = (...words: string[]): string => run('systemctl', '--quiet', `--root=${root}`, ...words)
    const enabled = (): string[] =>
      readdirSync(join(root, 'etc'), { recursive: true, encoding: 'utf8' }).filter((path) => /\.(service|timer)$/.test(path))
    expect(enabled()).toEqual([])
    systemctl('enable', 'tskeeper', 'tskeeper@a', 'tskeeper-backup.timer')
    expect(enabled()).toHaveLength(3)
    // Extract the unit names, because running the whole script would affect this machine's services.
    const [, units = ''] = /systemctl disable (.*) \|\|/.exec(run('dpkg-deb', '--info', packageOf('.deb'), 'prerm')) ?? []
    systemctl('disable', ...units.split(' '))
    expect(enabled()).toEqual([])
  } finally {
    rmSync(root, { recursive: true, force: true })
  }
})

test('both packages have the same files, depend on Node, and preserve a modified configuration', () => {
  const deb = packageOf('.deb')
  const rpm = packageOf('.rpm')
  const ofDebian = run('dpkg-deb', '--contents', deb)
    .split('\n')
    .flatMap((line) => (line === '' || line.startsWith('d') ? [] : [(line.split(/\s+/)[5] ?? '').slice(1)]))
  const ofRpm = run('rpm', '-qp', '--queryformat', '[%{FILEMODES:perms} %{FILENAMES}\\n]', rpm)
    .split('\n')
    .flatMap((line) => (line === '' || line.startsWith('d') ? [] : [line.split(' ')[1] ?? '']))
  expect(ofDebian.length).toBeGreaterThan(50)
  expect(ofRpm.toSorted()).toEqual(ofDebian.toSorted())
  expect(run('dpkg-deb', '--field', deb, 'Depends')).toBe('nodejs (>= 26), systemd | systemd-sysusers\n')
  expect(run('rpm', '-qp', '--requires', rpm).split('\n')).toEqual(
    expect.arrayContaining(['coreutils', 'grep', 'systemd', 'util-linux']),
  )
  expect(run('dpkg-deb', '--info', deb, 'conffiles')).toBe('/etc/tskeeper/zoo.cfg\n')
  expect(run('rpm', '-qpc', rpm)).toBe('/etc/tskeeper/zoo.cfg\n')
})

test('the RPM refuses an old Node and accepts a new one, whatever the epoch of its package', () => {
  const folder = mkdtempSync(join(tmpdir(), 'tskeeper-rpm-'))
  const isAccepted = (epoch: number, version: string): boolean => {
    const config = join(folder, 'node.yaml')
    const node = join(folder, 'node.rpm')
    writeFileSync(config, `name: nodejs\narch: all\nepoch: ${epoch}\nversion: ${version}\nmaintainer: nobody\n`)
    run('nfpm', 'package', '--config', config, '--packager', 'rpm', '--target', node)
    const words = ['--dbpath', join(folder, 'db'), '--install', '--test', packageOf('.rpm'), node]
    const { stderr } = spawnSync('rpm', words, { encoding: 'utf8', env: { ...process.env, LC_ALL: 'C' } })
    // The database is empty, so the other dependencies are missing.
    expect(stderr).toContain('systemd is needed')
    return !/nodejs.* is needed/.test(stderr)
  }
  try {
    for (const epoch of [0, 1, 2])
      expect(['20.20.0', '25.9.0', '26.0.0', '28.1.0'].map((version) => isAccepted(epoch, version))).toEqual([
        false,
        false,
        true,
        true,
      ])
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
