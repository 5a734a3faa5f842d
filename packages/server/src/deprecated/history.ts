/**
 * @deprecated `@tskeeper/server/history` remains for existing programs, and gains no exports.
 * @packageDocumentation
 */

export { shownData, shownText } from '@tskeeper/history/data-preview'
export { type StoryPiece, storyPieces } from '@tskeeper/history/explanation-text'
export { HistoryError, type HistorySource, openHistory } from '@tskeeper/history/history-source'
export { readJournals, type ServerEntry } from '@tskeeper/history/journal-reader'
export { combineAnswers, type HistoryResult as Answer, isWhole } from '@tskeeper/history/merge-member-results'
export type { Change, NodeMutation as Deed } from '@tskeeper/history/node-change'
export { isIncomplete, type NodeExplanation as NodeStory, withJournal } from '@tskeeper/history/node-explanation'
export type { LogGap } from '@tskeeper/history/node-history'
export { OutOfReachError } from '@tskeeper/history/out-of-reach-error'
export { type PastNode, PastTree } from '@tskeeper/history/past-tree'
export type { HistoryPoint, Moment, ResolvedMoment } from '@tskeeper/history/point-in-time'
export { isFromLeader, placeText, type ReplacedFolder, type ReplacedHistory } from '@tskeeper/history/pre-restore-history'
export type { AnswerItem, HistoryQuery as Question } from '@tskeeper/history/query'
export { parseAnswerLine } from '@tskeeper/history/result-json'
export { answer } from '@tskeeper/history/run-query'
export type { ServerTrouble } from '@tskeeper/history/server-incidents'
export { clientsOf, type SessionClient } from '@tskeeper/history/session-clients'
export type { SessionLife } from '@tskeeper/history/session-lifetime'
export { findOrigin, type NodeOrigin } from '@tskeeper/history/snapshot-node-lookup'
export { resolveMoment } from '@tskeeper/history/time-to-zxid'
export { compareMoments, differingFields, type NodeDifference } from '@tskeeper/history/tree-difference'
export { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
export { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
