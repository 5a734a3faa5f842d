import { defineConfig } from 'vitest/config'

// Runs servers against MIT's KDC on loopback: see docs/operating/kerberos.md.
export default defineConfig({
  test: {
    root: import.meta.dirname,
    include: ['**/*.test.ts'],
    fileParallelism: false,
    reporters: ['verbose'],
    // These timeouts only end tests that hang.
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
})
