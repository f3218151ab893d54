package tool

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/internal/rawjson"
)

// metadataOf returns the metadata of a call's messages, or nil. resource may be "".
func metadataOf(in *Invocation, resource string) map[string]json.RawMessage {
	if in.Caller == nil && resource == "" {
		return nil
	}

	metadata := make(map[string]json.RawMessage)
	if resource != "" {
		metadata[a2a.ResourceKey] = rawjson.Quote(resource)
	}
	if in.Caller != nil {
		metadata[caller.MetaKey] = rawjson.MustMarshal(in.Caller)
		metadata["agentos/run_id"] = rawjson.Quote(in.RunID)
		metadata["traceparent"] = rawjson.Quote(in.Traceparent)
	}
	return metadata
}

// newResource returns the owner of what an agent remembers outside of the context that a call begins.
// No other buyer has the same. It is "" if the call is not for a buyer, or the memory is shared.
func newResource(in *Invocation) string {
	if in.User.Origin == "" || A2AConfigOf(in.Tool).ShareMemory {
		return ""
	}

	owner := []string{in.Auth.TenantID, in.User.PartnerNamespace()}
	if !in.Tool.SendCaller {
		// The agent doesn't know the run's id, so it can't link contexts. Unlike a random value,
		// this one stays the same if the message is repeated.
		owner = append(owner, in.RunID, in.EffectID)
	}

	sum := sha256.Sum256([]byte(strings.Join(owner, "\x00")))
	return hex.EncodeToString(sum[:16])
}
