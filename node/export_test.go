package node

import "github.com/nexixai/agentos/storage"

// Store returns the node's store, and the registry of its commands and kinds.
func (n *Node) Store() (storage.Store, *storage.Registry) { return n.w.store, n.w.commands.registry }

// EssentialCommands are the commands that are named one by one as working on a full disk, and Essential is the whole rule.
var EssentialCommands, Essential = essentialCommands, essential

// Registry returns a registry with all commands of a node.
func Registry() *storage.Registry { return define().registry }

// PausesIndexing is the rule for when the search index stops writing.
var PausesIndexing = pausesIndexing
