package tenancy

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
)

// RunDeletionKeys is the prefix of the list of all tenants' RunDeletion records, which backup targets get.
const RunDeletionKeys = "run-deletion-list/"

// RunDeletion is what a restore needs to delete runs again. It has no user id.
type RunDeletion struct {
	TenantID string `json:"tenant_id"`
	// Subject is a Tenant.UserHash if OfUser is set, and otherwise a Tenant.RunHash.
	Subject string `json:"subject"`
	OfUser  bool   `json:"of_user,omitempty"`
	// Until is the time up to which a user's data is covered. With FromBuyer, it is by the buyer's clock.
	Until time.Time `json:"created_until"`
	// Origin is the TRUST_DOMAIN/TENANT whose data it is, or "". FromBuyer says that the origin has asked.
	Origin    string `json:"origin,omitempty"`
	FromBuyer bool   `json:"from_buyer,omitempty"`
	// RunIDs are the runs that were named, and Linked those that were found only through other runs.
	RunIDs []string `json:"run_ids,omitempty"`
	Linked []string `json:"linked_run_ids,omitempty"`
}

// RunDeletionPrefix returns how the ids of all deletions with a subject begin.
func RunDeletionPrefix(subject string) string { return "del_" + subject + "_" }

// ID returns the deletion's id. Those with one subject sort by time.
func (d *RunDeletion) ID() string {
	return fmt.Sprintf("%s%013d", RunDeletionPrefix(d.Subject), d.Until.UnixMilli())
}

// KeyedHash returns a name for text that only the tenant's cluster can compute. The key includes the
// nanosecond of the tenant's creation, so every backup of the tenant has it.
func (t *Tenant) KeyedHash(text string) string {
	mac := hmac.New(sha256.New, fmt.Appendf(nil, "deletion %s %d", t.ID, t.CreatedAt.UnixNano()))
	mac.Write([]byte(text))
	return fmt.Sprintf("%x", mac.Sum(nil)[:16])
}

// UserDigest identifies a user of an origin, which is "" for the tenant's own users.
func UserDigest(origin, userID string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(origin+"\x00"+userID)))
}

// UserHash returns the keyed hash of a user.
func (t *Tenant) UserHash(origin, userID string) string {
	return t.KeyedHash(UserDigest(origin, userID))
}

// RunHash returns the keyed hash of an origin's runs.
func (t *Tenant) RunHash(origin string, runIDs ...string) string {
	return t.KeyedHash("runs " + origin + " " + strings.Join(runIDs, " "))
}

// The kinds of things outside of a run's own keys that its deletion has to find.
const (
	LinkFile    = "file"    // a file that the run uses
	LinkEvent   = "event"   // an event that webhooks have deliveries of
	LinkAttempt = "attempt" // a run that retries this one, or that this one retries
	LinkPeer    = "peer"    // a peering over which the run was sent, and refused
)

// RunLinkPrefix returns the prefix of a run's links. They are among its keys, and go with them.
func RunLinkPrefix(tenantID, runID string) string {
	return TenantKey(tenantID, "runs", runID, "links", "")
}

// RunLinkKey returns the key of one link of a run.
func RunLinkKey(tenantID, runID, kind, targetID string) string {
	return RunLinkPrefix(tenantID, runID) + kind + "/" + targetID
}
