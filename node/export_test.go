package node

import "github.com/nexixai/agentos/storage"

// Store returns the node's store, and the registry of its commands and kinds.
func (n *Node) Store() (storage.Store, *storage.Registry) { return n.w.store, n.w.commands.registry }
