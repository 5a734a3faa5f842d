// The full names of the operations that `cons` abbreviates.

const NAMES: Readonly<Record<string, string>> = {
  CLOS: 'close',
  SESS: 'connect',
  CREA: 'create',
  DELE: 'delete',
  EXIS: 'exists',
  GETD: 'getData',
  SETD: 'setData',
  GETA: 'getACL',
  SETA: 'setACL',
  GETC: 'getChildren',
  SYNC: 'sync',
  PING: 'ping',
  CHEC: 'check',
  MULT: 'multi',
  RECO: 'reconfig',
  CHKW: 'checkWatches',
  REMW: 'removeWatches',
  MLTR: 'multiRead',
  SETW: 'setWatches',
  STW2: 'setWatches',
  GETE: 'getEphemerals',
  GETACN: 'getAllChildrenNumber',
  ADDW: 'addWatch',
  HOMI: 'whoAmI',
}

export function fullOperationName(word: string | null): string {
  return word === null ? '' : (NAMES[word] ?? word)
}
