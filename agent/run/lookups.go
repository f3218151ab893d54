package run

import (
	"context"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Files reads uploaded files, and receives those of other organisations. A file.Service is one.
type Files interface {
	ownership.Owners
	model.Files
	model.OfficeReader
	Readable(ctx context.Context, tenantID, fileID string) (model.File, error)
	Text(ctx context.Context, tenantID, fileID string) (model.File, error)
	Create(ctx context.Context, by tenancy.Actor, u file.Upload) (f *file.File, replayed bool, index uint64, err error)
	Get(ctx context.Context, r storage.Read, tenantID, fileID string) (*file.File, uint64, error)
	Piece(ctx context.Context, tenantID, fileID string, n int, ahead *file.ReadAhead) ([]byte, error)
	Append(ctx context.Context, tenantID, fileID string, offset int64, piece []byte) (received int64, index uint64, err error)
	Verify(ctx context.Context, tenantID string, f *file.Incoming) (text []byte, err error)
}

// Session is this node's offer to execute runs.
type Session interface {
	// ID returns the session's id, or "" while there is none.
	ID() string
	// Free returns how many more runs the node could begin now.
	Free() int
}

// Principals looks up the rights of this organisation's principals.
type Principals interface {
	// Renew returns auth with the rights that its principal still has, or fault.Forbidden.
	Renew(ctx context.Context, auth tenancy.Auth) (tenancy.Auth, error)
}

// Peerings looks up the rights of other organisations.
type Peerings interface {
	// Prefix returns the store prefix under which they are stored, each at its id.
	Prefix() string
	// Limit returns how many runs of from may have a slot in a tenant, as quota.GrantUsage has it.
	Limit(r storage.Reader, from *Origin, tenantID string) (int64, error)
	// Disclosure returns what from may see of its runs in a tenant. Without a grant, they are withheld.
	Disclosure(r storage.Reader, from *Origin, tenantID string) (Disclosure, error)
	// SharedNamespaces returns the namespaces that the offer of agentID lets from's runs share. It
	// returns none without an offer, and limited is false then, or if the offer names none yet.
	SharedNamespaces(r storage.Reader, from *Origin, tenantID, agentID string) (namespaces []string, limited bool, err error)
	// Revoked reports whether a peering has ended for good.
	Revoked(r storage.Reader, peeringID string) (bool, error)
	// Replaced reports whether a peering has been reattached to another cluster than this one.
	Replaced(r storage.Reader, peeringID, clusterID string) (bool, error)
	// Renew returns auth with the rights that the grant still gives a run of agentID, or
	// fault.Forbidden. It leaves auth unchanged while there is no grant, which Limit covers.
	Renew(r storage.Reader, from *Origin, agentID string, auth tenancy.Auth) (tenancy.Auth, error)
}

// QueuedCall is a call that waits for a tool worker, as it was registered.
type QueuedCall struct {
	ToolID string
	Served
	Approved bool
	Input    []byte
}

// Disclosure is what a grant lets the origin of a run see.
type Disclosure struct {
	// Withheld hides the host's work.
	Withheld bool
	// Approves says that the origin may approve calls, and so has to see them.
	Approves bool
}
