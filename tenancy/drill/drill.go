// Package drill holds the state of a cluster that was restored or recovered as a rehearsal.
package drill

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// Key holds the state of a drill. Other clusters don't have it.
const Key = "cluster/drill"

// Reason is the details.reason of a drill's refusals.
const Reason = "drill"

// What an operator can allow a drill to use.
const (
	Backups   = "backups"
	Feeds     = "feeds"
	Models    = "models"
	Partners  = "partners"
	Schedules = "schedules"
	Tools     = "tools"
	Webhooks  = "webhooks"
)

// Permissions returns the valid entries of State.Allow.
func Permissions() []string {
	return []string{Backups, Feeds, Models, Partners, Schedules, Tools, Webhooks}
}

// State describes a drill. It changes only while the cluster is stopped. nil stands for a real cluster.
type State struct {
	Allow []string `json:"allow"`
	// OriginalAddrs are the cluster addresses of the members of the copied cluster.
	OriginalAddrs []string `json:"original_addrs,omitempty"`
}

// Active reports whether the cluster is a drill.
func Active(r storage.Reader) (bool, error) {
	raw, err := r.Get(Key)
	return raw != nil, err
}

// Get returns the state of a drill, or nil.
func Get(r storage.Reader) (*State, error) { return jsonkv.Find[State](r, Key) }

// Allows reports whether the cluster has a permission. A real cluster has all.
func (s *State) Allows(permission string) bool {
	return s == nil || slices.Contains(s.Allow, permission)
}

// Check returns fault.Forbidden unless the cluster has a permission.
func (s *State) Check(permission string) error {
	if s.Allows(permission) {
		return nil
	}
	return fault.New(fault.Forbidden,
		"Cannot use %s: this cluster is a drill that was created without --allow %[1]s.", permission).With("reason", Reason)
}

// Notice describes a drill to its users. It is "" for a real cluster.
func (s *State) Notice() string {
	if s == nil {
		return ""
	}
	return "This cluster is a drill, not production. Allowed: " + cmp.Or(strings.Join(s.Allow, ", "), "no outside calls") + "."
}
