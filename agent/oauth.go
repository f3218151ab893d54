package agent

import (
	"encoding/json"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// LoginRequired is the detail of an error that names a tool which needs an OAuth login.
const LoginRequired = "login_required"

// OnToolChange is part of the commands that put and delete a tool; t is nil for the latter. A package
// whose records depend on a tool declares one in the registry.
type OnToolChange func(tx storage.Tx, tenantID, toolID string, t *Tool) error

func (c *Commands) toolChanged(tx storage.Tx, tenantID, toolID string, t *Tool) error {
	for _, changed := range storage.Declared[OnToolChange](c.reg) {
		if err := changed(tx, tenantID, toolID, t); err != nil {
			return err
		}
	}
	return nil
}

// awaitLogin accepts a server that can't list its tools before a login, which needs the stored tool.
// It returns any other error unchanged.
func (c *Catalog) awaitLogin(t *Tool, err error) error {
	if err == nil || fault.Of(err).Details[LoginRequired] == nil {
		return err
	}
	t.LeftOut = []LeftOut{{Name: "*", Reason: fault.Of(err).Message}}
	return c.checkNames(t)
}

// redactOAuth masks the secrets in the member oauth of a config, and reports whether there is one.
func redactOAuth(config map[string]json.RawMessage) bool {
	var members map[string]json.RawMessage
	if json.Unmarshal(config["oauth"], &members) != nil {
		return false
	}
	for _, name := range []string{"client_secret", "private_key"} {
		if members[name] != nil {
			members[name] = json.RawMessage(`"` + ShownSecret + `"`)
		}
	}
	config["oauth"], _ = json.Marshal(members) // raw messages always encode
	return true
}
