import type { SettingView } from '@tskeeper/server/internal/admin/console/api'

/** Whether a name or the description contains the text. A pasted line or flag, such as `-Dzookeeper.snapCount=5`, counts by its name. */
export function isSettingFound({ names, doc }: Pick<SettingView, 'names' | 'doc'>, text: string): boolean {
  const wanted = text
    .trim()
    .replace(/^(-D)?(zookeeper\.)?|\s*=.*/g, '')
    .toLowerCase()
  return [...names, doc].some((each) => each.toLowerCase().includes(wanted))
}
