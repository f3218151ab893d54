// Package feature says what the members of a cluster can read. During an upgrade, a member of the
// previous release may still have to read the store, so code that writes a newer layout or proposes a
// newer command first calls Require on its feature.
package feature

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// Floor is the store version of the previous release. A node uses no store below it, so code needs no
// gate for what that version has.
const Floor = 22

// A Feature is a capability that all members of a cluster have to support. Its value is the store
// version that introduced it. Each feature above Floor is a constant of this package.
type Feature int

// OwnServers covers the field of a ruleset that lets the tenant's own model servers read values.
const OwnServers Feature = 23

// EncryptedBackups means that every backup is encrypted under the seal key.
const EncryptedBackups Feature = 23

// ExactRedaction covers what a forwarded run stores so that each target gets what its own ruleset allows,
// and so that files and any number of values come back.
const ExactRedaction Feature = 23

// OfferContacts covers the contact data of an agent's instructions that an offer lets buyers read.
const OfferContacts Feature = 23

// ConfirmedRepeats means that the store refuses to repeat a run's effect without a confirmation.
const ConfirmedRepeats Feature = 23

// HeldRunsFollow covers the command that brings the targets of a held run up to date with their verdicts.
const HeldRunsFollow Feature = 23

// PersonalMemory means that a person's key has its own memory if the request names no user.
const PersonalMemory Feature = 23

// TargetProtections covers what a route or a tool allows for the actual target of a run, and the
// order of routes that match equally well.
const TargetProtections Feature = 23

// AcceptedSchemas covers the output schema that a route or a tool has accepted as a term, and the schemas
// with which a sold run was admitted.
const AcceptedSchemas Feature = 23

// SealedURLs covers the keys in the URLs of webhooks and model backends, which are masked and sealed.
const SealedURLs Feature = 23

// OutsideAudit covers the audit record of a run's first message to an outside agent.
const OutsideAudit Feature = 23

// CardSecurity covers the digest of the security schemes in an outside agent's pinned card.
const CardSecurity Feature = 23

// RepeatedAnswers covers the record of which question each answer to a call was for.
const RepeatedAnswers Feature = 23

// CapacityWaits covers the record of how a partner's run has waited for its executor's capacity.
const CapacityWaits Feature = 23

// OfficeFiles means that models and rulesets get the text of a DOCX, XLSX or PPTX file.
const OfficeFiles Feature = 23

// WebhookPauses covers the command that pauses or resumes a webhook, and the pause that a put keeps.
const WebhookPauses Feature = 23

// RunDeletion covers requests to delete runs, the tombstones of expired runs, and a grant's promise to delete.
const RunDeletion Feature = 23

// The keys that a gate reads. Package peer/registry writes them.
const (
	VersionKey = "cluster/version"
	MemberKeys = "cluster/members/"
)

// StoreVersion reads the cluster's store version: the highest that all members supported when it
// was last raised. A store from before versions existed has version 1.
func StoreVersion(r storage.Reader) (int, error) {
	version, _, err := readVersion(r)
	return version, err
}

func readVersion(r storage.Reader) (version int, stored bool, err error) {
	raw, err := r.Get(VersionKey)
	if err != nil || raw == nil {
		return 1, false, err
	}
	if err := json.Unmarshal(raw, &version); err != nil {
		return 1, true, fmt.Errorf("feature: failed to decode the store version (key %s): %w", VersionKey, err)
	}
	return version, true, nil
}

// In reports whether a store of the given version has the feature.
func (f Feature) In(storeVersion int) bool { return storeVersion >= int(f) }

// Require returns nil if the feature may be used. Otherwise it returns fault.UnsupportedCapability,
// and the message names the members to upgrade first, or says how to finalise the upgrade. A store
// with neither a version nor members belongs to no cluster, and has every feature.
//
// Any other error is a failed read. A gate must return it, and never take it for an old store.
func (f Feature) Require(r storage.Reader) error {
	now, stored, err := readVersion(r)
	if err != nil || f.In(now) {
		return err
	}
	members, behind, err := f.membersBehind(r)
	if err != nil || !stored && members == 0 {
		return err
	}
	if len(behind) > 0 {
		return fault.New(fault.UnsupportedCapability,
			"This feature requires store version %d. Upgrade or remove the cluster members that run an older release (%s), "+
				"then run 'agentos cluster finalize'.",
			int(f), fault.Enumerate(behind),
		).With("store_version", now).With("required_store_version", int(f)).With("behind", behind)
	}
	return fault.New(fault.UnsupportedCapability,
		"This feature requires store version %d, but the cluster is at version %d. Run 'agentos cluster finalize' to "+
			"complete the upgrade. The upgrade can't be rolled back afterwards.",
		int(f), now,
	).With("store_version", now).With("required_store_version", int(f))
}

// IsOn is Require for code that has something to do either way. Its error is a failed read.
func (f Feature) IsOn(r storage.Reader) (bool, error) {
	err := f.Require(r)
	if fault.Is(err, fault.UnsupportedCapability) {
		return false, nil
	}
	return err == nil, err
}

// membersBehind counts the members, and returns the ids of those whose binaries lack the feature.
func (f Feature) membersBehind(r storage.Reader) (members int, behind []string, err error) {
	var bad error
	err = r.Scan(storage.Prefix(MemberKeys), func(key string, raw []byte) bool {
		var m struct {
			StackID      string `json:"stack_id"`
			State        string `json:"state"`
			StoreVersion int    `json:"store_version"`
		}
		if err := json.Unmarshal(raw, &m); err != nil {
			bad = fmt.Errorf("feature: failed to decode the store version (key %s): %w", key, err)
		} else if members++; m.State != "removed" && !f.In(m.StoreVersion) {
			behind = append(behind, m.StackID)
		}
		return bad == nil
	})
	return members, behind, cmp.Or(err, bad)
}
