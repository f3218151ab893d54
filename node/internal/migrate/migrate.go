// Package migrate lists the migrations of stored data, by the store version that needs them. A
// migration is never deleted, because a node opens the data of every release.
//
// A migration is part of the store command that raises the version, and never a rewrite of a member's
// files. Log entries hold effects, so a local rewrite would be overwritten when the end of the log is
// applied again, and the members would differ.
//
// The migrations here stop when their command is full, and leave the remaining records as they are. The
// readers of those records therefore stay. A new migration has to work in pages, be repeatable, and
// raise the version last. The reader that it replaces can go once the floor has passed its version.
package migrate

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/agent/toolseal"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
)

// Declare adds all migrations to reg. agents must belong to the same registry.
func Declare(reg *storage.Registry, agents *agent.Commands) {
	for _, migration := range []registry.Migration{
		// Reading all usage records takes too long for a command, so a background task does the work.
		// No backend may be left out, so this comes before the migrations that can fill the command.
		{Version: 22, Apply: backend.RequestReviews},
		{Version: 15, Apply: func(tx storage.Tx) error { return recordNamespaces(tx, agents) }},
		{Version: 19, Apply: includePrivateMemory},
		// Sealing needs the seal key, which a member may lack, so a background task does the work.
		{Version: 21, Apply: toolseal.Request},
		{Version: 22, Apply: model.DropBillingIDs},
		// From this version on, the secrets in URLs are sealed too.
		{Version: 22, Apply: toolseal.Request},
		// From this version on, so are those in the URLs of token endpoints, webhooks and model backends.
		{Version: 23, Apply: toolseal.Request},
		// Reading all runs takes too long for a command, so a background task does the work.
		{Version: 23, Apply: deletion.RequestIndex},
	} {
		reg.Declare(migration)
	}
}
