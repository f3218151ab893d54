// Package toolseal seals the secrets of tools that were stored unsealed: by an earlier release, before
// an upgrade was final, or while a member lacked the seal key. Commands have no seal key, so a task of
// the leader does it.
//
// The upgrade and each such put request a round. A round seals all tools, masks their copies in the
// saved results of commands, and then changes DoneKey, upon which each member rewrites its files.
package toolseal
