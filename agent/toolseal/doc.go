// Package toolseal seals the secrets of tools that were stored unsealed: those of an old store, and those
// that were put while a member lacked the seal key. Commands have no seal key, so a task of the leader
// does it. The task also seals the keys in the URLs that an old store has in other records.
//
// A migration and each such put request a round. A round seals all tools, masks their copies in the
// saved results of commands, and then changes DoneKey, upon which each member rewrites its files.
package toolseal
