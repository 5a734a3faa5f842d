// Vitest's global setup for the tests that launch the program, or load a library as users do. All others run the sources, without a build.

import type { TestProject } from 'vitest/node'
import { buildIfStale } from '../../scripts/build/current.ts'

export default function setup(project: TestProject): void {
  buildIfStale()
  project.onTestsRerun(buildIfStale)
}
