export function neededPackages(): Readonly<Record<string, string>>
