import { expect, test } from 'vitest'
import { findCgroupHierarchy } from '../../src/scale/cpu-quota.ts'

test('the CPU hierarchy is found with cgroup v1 and v2', () => {
  const older = 'tmpfs /sys/fs/cgroup tmpfs rw 0 0\ncgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,relatime,cpu,cpuacct 0 0\n'
  expect(findCgroupHierarchy(older, () => [])).toEqual({ directory: '/sys/fs/cgroup/cpu,cpuacct', version: 1 })
  const newer = 'proc /proc proc rw 0 0\ncgroup2 /sys/fs/cgroup cgroup2 rw,nosuid 0 0\n'
  expect(findCgroupHierarchy(newer, () => ['cpuset', 'cpu', 'io'])).toEqual({ directory: '/sys/fs/cgroup', version: 2 })
})

test('if both cgroup versions are mounted, the one with the CPU controller is used', () => {
  const both = 'cgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0\ncgroup /sys/fs/cgroup/cpu cgroup rw,cpu 0 0\n'
  expect(findCgroupHierarchy(both, () => ['hugetlb'])).toEqual({ directory: '/sys/fs/cgroup/cpu', version: 1 })
  const neither = 'cgroup2 /sys/fs/cgroup cgroup2 rw 0 0\ncgroup /sys/fs/cgroup/cpuset cgroup rw,cpuset 0 0\n'
  expect(findCgroupHierarchy(neither, () => ['hugetlb'])).toBe(null)
})
