package toolseal

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// requestedKey holds the number of the last round that was requested.
	requestedKey = "tool-sealing/requested"
	// DoneKey holds the number of the last round that was completed.
	DoneKey = "tool-sealing/done"
)

// Commands are the commands of a round.
type Commands struct {
	tools *tenancy.Table[agent.Tool]

	seal       storage.Call[sealArgs, struct{}]
	sealURL    storage.Call[sealURLArgs, struct{}]
	maskResult storage.Call[string, struct{}]
	finish     storage.Call[uint64, struct{}]
}

// Define registers the commands with reg. The caller must make Request part of the migration of a
// store whose tools are unsealed.
func Define(reg *storage.Registry, catalog *agent.Commands) *Commands {
	c := &Commands{tools: catalog.ToolTable()}
	c.seal = storage.Define(reg, "tool.seal", c.evalSeal)
	c.sealURL = storage.Define(reg, "url.seal", evalSealURL)
	c.maskResult = storage.Define(reg, "tool.seal.result", evalMaskResult)
	c.finish = storage.Define(reg, "tool.seal.finish", evalFinish)

	tenancy.Platform.Declare(reg, requestedKey, DoneKey)
	reg.Declare(agent.OnToolChange(requestIfUnsealed))
	return c
}

// Request asks for a round.
func Request(tx storage.Tx) error {
	requested, err := readRound(tx, requestedKey)
	if err != nil {
		return err
	}
	return jsonkv.Set(tx, requestedKey, requested+1)
}

func requestIfUnsealed(tx storage.Tx, _, _ string, t *agent.Tool) error {
	if t == nil || !agent.NeedsSealing(t) {
		return nil
	}
	return Request(tx)
}

func readRound(r storage.Reader, key string) (round uint64, err error) {
	_, err = jsonkv.Get(r, key, &round)
	return round, err
}

func evalFinish(tx storage.Tx, round uint64) (none struct{}, err error) {
	done, err := readRound(tx, DoneKey)
	if err != nil || done >= round {
		return none, err
	}
	return none, jsonkv.Set(tx, DoneKey, round)
}

type sealArgs struct {
	TenantID string `json:"tenant_id"`
	ToolID   string `json:"tool_id"`
	// Expected is the digest of the tool that was sealed.
	Expected      []byte          `json:"expected"`
	Config        json.RawMessage `json:"config"`
	SealedSecrets []byte          `json:"sealed_secrets"`
	OAuthBinding  string          `json:"oauth_binding,omitempty"`
	Card          *agent.Card     `json:"card,omitempty"`
}

// digest identifies all that the sealed form of a tool depends on.
func digest(t *agent.Tool) []byte {
	var card []byte
	if t.Card != nil {
		card, _ = json.Marshal(t.Card) // strings always encode
	}

	sum := sha256.Sum256(slices.Concat([]byte(t.Kind+"\n"), t.Config, t.SealedSecrets, card))
	return sum[:]
}

// evalSeal keeps the tool's dates, and so its ETag. It leaves a tool that has been put meanwhile: that
// put has sealed it, or has requested another round.
func (c *Commands) evalSeal(tx storage.Tx, a sealArgs) (none struct{}, err error) {
	stored, err := c.tools.Get(tx, a.TenantID, a.ToolID)
	if fault.Is(err, fault.NotFound) {
		return none, nil
	}
	if err != nil || !bytes.Equal(digest(stored), a.Expected) {
		return none, err
	}

	sealed := *stored
	sealed.Config = a.Config
	sealed.SealedSecrets = a.SealedSecrets
	sealed.OAuthBinding = a.OAuthBinding
	sealed.Card = cmp.Or(a.Card, stored.Card)
	return none, c.tools.Set(tx, a.TenantID, &sealed)
}

func evalMaskResult(tx storage.Tx, commandID string) (none struct{}, err error) {
	return none, storage.EditAnswer(tx, commandID, maskedResult)
}

// maskedResult returns the saved result of a tool's put or refresh with the secrets masked, as its
// caller would show it. It returns nil for a result without such secrets.
func maskedResult(result json.RawMessage) json.RawMessage {
	for _, name := range []string{"value", "tool"} {
		if !bytes.HasPrefix(result, []byte(`{"`+name+`":{"tool_id":`)) {
			continue
		}

		var members map[string]json.RawMessage
		var t agent.Tool
		if json.Unmarshal(result, &members) != nil || json.Unmarshal(members[name], &t) != nil {
			return nil
		}

		t.NormalizeCase()
		if !agent.NeedsSealing(&t) {
			return nil
		}

		agent.Redact(&t)
		members[name], _ = json.Marshal(t) // both were decoded from JSON
		masked, _ := json.Marshal(members)
		return masked
	}
	return nil
}
