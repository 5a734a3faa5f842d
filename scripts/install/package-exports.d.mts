export function resolveExport(specifier: string, condition: string): string
