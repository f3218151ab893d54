package runs

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// toolConfigs returns an empty config for each kind of tool. A kind from an extension checks its
// own config.
func toolConfigs() map[string]any {
	return map[string]any{
		tool.KindHTTP:    new(tool.WebhookConfig),
		tool.KindMCP:     new(tool.ServerConfig),
		tool.KindA2A:     new(tool.A2AConfig),
		tool.KindWorker:  new(tool.WorkerConfig),
		tool.KindAgent:   new(tool.AgentConfig),
		agent.KindSearch: new(tool.SearchConfig),
		agent.KindREST:   new(rest.Config),
	}
}

// checkToolConfig refuses the fields of a tool's config that its kind doesn't have.
func (h Handler) checkToolConfig(t *agent.Tool) error {
	config := toolConfigs()[t.Kind]
	if config == nil || len(t.Config) == 0 {
		return nil
	}

	wasStored := request.AlreadyIn(func() json.RawMessage {
		stored, _ := request.StoredOrNil(h.Call, t.ID, h.services.Catalog.GetTool)
		if stored == nil || stored.Kind != t.Kind {
			return nil
		}
		return redacted(stored).Config
	}, config)

	err := h.Inspect("tool.config", t.Config, config, nil, func(path string, value []byte) bool {
		return isUnsetFieldOfOtherKind(path, value) || wasStored(path, value)
	})
	if err != nil {
		return err
	}

	var sent struct {
		Price json.RawMessage `json:"per_call_usd"`
	}
	if t.Kind == tool.KindA2A && strictjson.Decode(t.Config, &sent) == nil && string(sent.Price) == "null" {
		return fault.Invalid("tool.config.per_call_usd", "per_call_usd must be an amount, not blank or null.")
	}
	return nil
}

// isUnsetFieldOfOtherKind reports whether a field is empty and belongs to the config of any kind of
// tool. Such fields are tolerated, because generated clients have one type for all configs.
func isUnsetFieldOfOtherKind(path string, value []byte) bool {
	if !slices.Contains([]string{"null", "{}", "[]", `""`, "false"}, string(value)) {
		return false
	}

	for _, config := range toolConfigs() {
		if strictjson.HasField(config, path) {
			return true
		}
	}
	return false
}
