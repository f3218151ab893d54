// Package datadir manages the files of a node's data directory: its lock, its identity, and the
// staging folder of a restore.
//
// One process holds a directory at a time. The identity is what makes a directory a node's, so it is
// written atomically, and a restore moves it into place last. The package knows nothing of settings,
// nor of what the store and the trust folder contain.
package datadir
