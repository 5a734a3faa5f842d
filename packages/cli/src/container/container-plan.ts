// Infers from a container's variables and volumes which image it was written for, where its data is, and how to configure the
// server. The rules are in docs/operating/containers.md.

import { CommandError } from '../command/command-error.ts'
import { bitnamiImageStyle, FILE_ENV_VARIABLE_PATTERN } from './bitnami-style.ts'
import { confluentImageStyle, hasConfluentMemberList, isKafkaOptsForOtherContainer } from './confluent-style.ts'
import type { ContainerEnvVariables } from './env-variables.ts'
import type { ContainerSetup, DataAndLogDirectories, ImageStyle } from './image-style.ts'
import { isHarmlessSecurityVariable } from './ineffective-settings.ts'
import { extraConfigLines, officialImageStyle, SHARED_ENV_VAR_MAPPINGS } from './official-style.ts'

export interface ContainerVolumes {
  readonly mountPoints: readonly string[]
  /** The directory has snapshots or transaction logs. */
  hasData(directory: string): boolean
  /** A server has started with the directory, even if it wrote nothing. */
  wasUsed(directory: string): boolean
}

export interface ContainerLayout extends DataAndLogDirectories {
  readonly style: ImageStyle
  readonly notes: readonly string[]
  /** Another image's snapshots exist, but their transaction logs are missing. */
  readonly lacksLogs: boolean
}

const STYLE_VARIABLE = 'TSKEEPER_IMAGE_STYLE'
const STYLES: readonly ImageStyle[] = [officialImageStyle, bitnamiImageStyle, confluentImageStyle]
/** The default directories. Our image sets these values itself, so they do not indicate a choice by the user. */
const USUAL: DataAndLogDirectories = { dataDir: '/data', dataLogDir: '/datalog' }

/** Chooses the style and the directories. It reads no secrets, because the result decides which user will read them. */
export function chooseContainerLayout(variables: ContainerEnvVariables, volumes: ContainerVolumes): ContainerLayout {
  const style = chooseStyle(variables, volumes)
  if (style === bitnamiImageStyle) variables.readFiles(variables.names(/^ZOO_DATA_LOG_DIR_FILE$/))
  const own = {
    dataDir: variables.text('ZOO_DATA_DIR') ?? USUAL.dataDir,
    dataLogDir: variables.text('ZOO_DATA_LOG_DIR') ?? USUAL.dataLogDir,
  }
  const isNamed = own.dataDir === style.volume?.dataDir
  const theirs = isNamed || usesVolume(style, variables, volumes) ? style.volume : undefined
  const dataDir = theirs?.dataDir ?? own.dataDir
  // In Bitnami's image ZOO_DATA_LOG_DIR moves the logs. Snapshots without their logs would lack the latest writes.
  const hasOwnLogs =
    own.dataLogDir !== USUAL.dataLogDir || volumes.hasData(own.dataLogDir) || (isNamed && volumes.wasUsed(own.dataLogDir))
  const dataLogDir =
    theirs === undefined || (hasOwnLogs && (isNamed || style === bitnamiImageStyle))
      ? own.dataLogDir
      : logDirectory(theirs, volumes)
  const notes = STYLES.flatMap(({ name, volume }) =>
    volume === undefined || volume.dataDir === dataDir || !volumes.hasData(volume.dataDir)
      ? []
      : `The server uses ${dataDir}, not the data in ${volume.dataDir}. To use that data, set ${STYLE_VARIABLE}=${name} and start with an empty ${dataDir}.`,
  )
  const lacksLogs = theirs !== undefined && volumes.hasData(dataDir) && !volumes.wasUsed(dataLogDir)
  return { style, dataDir, dataLogDir, notes, lacksLogs }
}

/** Chooses the log directory. Without a log volume, a new server keeps its logs in the data volume, so they outlive the container. */
function logDirectory({ dataDir, dataLogDir }: DataAndLogDirectories, volumes: ContainerVolumes): string {
  const inner = `${dataDir}/log`
  if (dataLogDir === dataDir || volumes.hasData(dataLogDir)) return dataLogDir
  if (volumes.wasUsed(inner)) return inner
  const isMounted = volumes.mountPoints.some((path) => `${dataLogDir}/`.startsWith(`${path}/`))
  return isMounted || volumes.hasData(dataDir) ? dataLogDir : inner
}

/** Compose files often mix the variables of several images, so the indications are checked from strongest to weakest. */
function chooseStyle(variables: ContainerEnvVariables, volumes: ContainerVolumes): ImageStyle {
  const named = variables.text(STYLE_VARIABLE)
  if (named !== null) {
    const style = STYLES.find(({ name }) => name === named)
    if (style !== undefined) return style
    throw new CommandError(`${STYLE_VARIABLE} is ${JSON.stringify(named)}: write official, bitnami or confluent.`)
  }
  const hasStyleVariables = (style: ImageStyle): boolean => variables.names(style.signs).length > 0
  if (usesVolume(bitnamiImageStyle, variables, volumes)) return bitnamiImageStyle
  if (hasStyleVariables(confluentImageStyle) && usesVolume(confluentImageStyle, variables, volumes)) return confluentImageStyle
  const servers = variables.peek('ZOO_SERVERS')?.trim() ?? ''
  if (servers !== '') return servers.includes('=') ? officialImageStyle : bitnamiImageStyle
  if (hasConfluentMemberList(variables)) return confluentImageStyle
  // Bitnami's and Confluent's security variables work only in their own style. So if one is set, skip the official style; its
  // ZOO_CFG_EXTRA and ADDITIONAL_ZOOKEEPER_n work in every style. But do not skip it if ZOO_MY_ID or SERVER_ID is set.
  const isProtected = STYLES.some(({ protections }) => variables.names(protections).some((name) => !isNo(name, variables)))
  const skipsOfficialStyle = isProtected && variables.names(/^(ZOO_MY_ID|SERVER_ID)$/).length === 0
  const isPassedOver = (style: ImageStyle): boolean =>
    style === officialImageStyle ? skipsOfficialStyle : style === confluentImageStyle && isKafkaOptsForOtherContainer(variables)
  return (
    STYLES.find((style) => hasStyleVariables(style) && !isPassedOver(style)) ??
    (variables.names(/^ALLOW_(ANONYMOUS_LOGIN|EMPTY_PASSWORD)/).length > 0 ? bitnamiImageStyle : officialImageStyle)
  )
}

/**
 * Whether to use the data volume of the style's image. If our own data directory has data, it is used. Otherwise the style's
 * volume is used if it has data, or if it is mounted and ZOO_DATA_DIR is at its default.
 */
function usesVolume({ volume }: ImageStyle, variables: ContainerEnvVariables, volumes: ContainerVolumes): boolean {
  const own = variables.peek('ZOO_DATA_DIR') ?? USUAL.dataDir
  if (volume === undefined || volumes.hasData(own)) return false
  if (volumes.hasData(volume.dataDir) || volumes.hasData(volume.dataLogDir)) return true
  return own === USUAL.dataDir && volumes.mountPoints.some((path) => volume.mountPoints.test(path))
}

/** Reads the NAME_FILE variables, if the style supports them. Returns the resulting NAME variables. */
export function resolveFileEnvVariables({ style }: ContainerLayout, variables: ContainerEnvVariables): Map<string, string> {
  return variables.readFiles(style === bitnamiImageStyle ? variables.names(FILE_ENV_VARIABLE_PATTERN) : [])
}

/**
 * Plans the configuration. Throws a `CommandError` if the server would start without its data, or without the members or security
 * settings that the variables request.
 */
export function planContainerSetup(placement: ContainerLayout, variables: ContainerEnvVariables): ContainerSetup {
  const { style, dataDir, dataLogDir } = placement
  if (placement.lacksLogs)
    throw new CommandError(
      `${dataDir} has snapshots, but their transaction logs are not in ${dataLogDir}, so the latest writes would be missing. Mount the volume with the logs there: \`docker inspect\` of the old container lists it. To start from the snapshots alone, mount a volume there and create the directory version-2 in it.`,
    )
  const fromFiles = [...resolveFileEnvVariables(placement, variables)]
  const setup: ContainerSetup = {
    settings: new Map(Object.entries({ dataDir, dataLogDir })),
    lines: [],
    addedLines: extraConfigLines(variables),
    logins: [],
    exported: new Map(fromFiles.filter(([name]) => name === 'JVMFLAGS' || name === 'ZOO_LOG_LEVEL')),
    ignored: new Map(),
    notes: [...placement.notes],
    id: null,
    isIdReplaced: false,
  }
  if (style !== officialImageStyle) variables.apply(SHARED_ENV_VAR_MAPPINGS, setup.settings)
  style.configure(variables, setup)
  const isStyleNamed = variables.peek(STYLE_VARIABLE) !== null
  if (!isStyleNamed) refuseMixture(style, variables)
  const unused = variables.unused()
  for (const name of unused) {
    const isOfOtherImage = STYLES.some((other) => other !== style && (other.signs.test(name) || other.protections.test(name)))
    if (!isStyleNamed || !isOfOtherImage) setup.ignored.set(name, variables.peek(name) ?? '')
  }
  if (unused.length > 0) setup.notes.push(`These variables have no effect (style ${style.name}): ${unused.join(', ')}`)
  return setup
}

function isNo(name: string, variables: ContainerEnvVariables): boolean {
  return /^(no|false|0)$/i.test(variables.peek(name) ?? '')
}

/** Whether a security variable requests access restrictions. Key stores and passwords do not, because other applications set them too. */
function asksForProtection(name: string, variables: ContainerEnvVariables): boolean {
  return !isNo(name, variables) && (name.startsWith('ZOO_CFG_') || !isHarmlessSecurityVariable(name))
}

function refuseMixture(style: ImageStyle, variables: ContainerEnvVariables): void {
  const unused = variables.unused()
  const lists = ['ZOO_SERVERS', 'ZOO_SERVERS_FILE'].filter((name) => variables.peek(name) !== null)
  if (hasConfluentMemberList(variables)) lists.push('ZOOKEEPER_SERVERS')
  const isVital = (name: string): boolean => {
    if (lists.includes(name)) return lists.every((list) => unused.includes(list))
    if (name.startsWith('ALLOW_')) return isNo(name, variables)
    return asksForProtection(name, variables) && STYLES.some((other) => other !== style && other.protections.test(name))
  }
  const vital = unused.filter(isVital)
  if (vital.length === 0) return
  throw new CommandError(
    `The container is set up in the style ${style.name}, which would ignore ${vital.join(', ')}. Use the variables of one image, or name the image: ${STYLE_VARIABLE}=official, bitnami or confluent.`,
  )
}
