// Each node is a numbered 128-byte record outside the JavaScript heap, in a page of 4,096 records. The first 68 bytes are the Stat in
// wire format, so a read only has to copy them. All numbers are big-endian.
//
//    0  czxid  8  mzxid  16 ctime  24 mtime  32 version  36 cversion*  40 aversion
//   44  ephemeralOwner*  52 dataLength  56 numChildren  60 pzxid           (* as clients see it)
//   68  persisted cversion: creations of children only
//   72  ephemeralOwner as stored: containers and TTL nodes have markers here, clients see 0
//   80  ACL id    84 hash of the path    88 path, a slab reference    92 data, a slab reference
//   96  length of the path (16 bits)  98 flags (8 bits)  99 kind (8 bits)
//  100  parent  104 first child  108 next sibling  112 previous sibling  (node numbers, 0: none)
//  116  CRC-32 of path and data: the digest continues from it
//  120  the node's digest, unsigned; 0 for nodes outside of the tree digest
//  124  CRC-32 of the path alone

export const RECORD_BYTES = 128
export const RECORD_WORDS = 32
export const CZXID = 0
export const MZXID = 8
export const CTIME = 16
export const MTIME = 24
export const VERSION = 32
export const CVERSION = 36
export const AVERSION = 40
export const OWNER = 44
export const DATA_LENGTH = 52
export const CHILD_COUNT = 56
export const PZXID = 60
export const PERSISTED_CVERSION = 68
export const STORED_OWNER = 72
export const ACL_ID = 80
export const PATH_HASH = 84
export const PATH_REF = 88
export const DATA_REF = 92
export const PATH_LENGTH = 96
export const FLAGS = 98
export const KIND = 99
export const PARENT = 100
export const FIRST_CHILD = 104
export const NEXT_SIBLING = 108
export const PREVIOUS_SIBLING = 112
export const CONTENT_CRC = 116
export const DIGEST = 120
export const PATH_CRC = 124

/** Bytes of the wire Stat at the start of a record. */
export const STAT_BYTES = 68

/** The data is null, as opposed to empty. */
export const FLAG_NULL_DATA = 1
/** The node is included in the tree digest. All nodes are, except those below /zookeeper. */
export const FLAG_IN_DIGEST = 2
/** A pending record of a node that will be deleted. */
export const FLAG_ABSENT = 4
/** The record belongs to the pending view, not to the tree. */
export const FLAG_PENDING = 8
/** A pending record that shares the path block of the tree's record. */
export const FLAG_BORROWED_PATH = 16
/** A pending record of an ephemeral node that the tree does not have yet. */
export const FLAG_FRESH_EPHEMERAL = 32
/** A container whose writer was asked to pin it: see the protocol's `pin-request.ts`. Snapshots do not keep this flag. */
export const FLAG_PIN_REQUESTED = 64

export const KIND_PERSISTENT = 0
export const KIND_EPHEMERAL = 1
export const KIND_CONTAINER = 2
export const KIND_TTL = 3
