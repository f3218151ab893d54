package toolauth

import (
	"bytes"
	"crypto/sha256"
	"net/url"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// loginSet says where the personal logins of a tool are. Deleting it ends all of them with one write.
type loginSet struct {
	Binding string `json:"binding"`
	// Epoch is random, so that ended logins don't return if the tool gets its former binding again.
	Epoch string `json:"epoch"`
}

// personalRecord is the stored form of one owner's tokens.
type personalRecord struct {
	Sealed     []byte    `json:"sealed"`
	LoggedInAt time.Time `json:"logged_in_at"`
}

func setKey(tenantID, toolID string) string {
	return tenancy.TenantKey(tenantID, "tool-login-sets", toolID)
}

func loginPrefix(tenantID, toolID, epoch string) string {
	return tenancy.TenantKey(tenantID, "tool-logins", toolID, epoch, "")
}

func loginKey(tenantID, toolID, epoch, owner string) string {
	return loginPrefix(tenantID, toolID, epoch) + url.PathEscape(owner)
}

// personalCommands are the commands that change personal logins.
type personalCommands struct {
	login, logout storage.Call[personalChange, struct{}]
	swap          storage.Call[personalChange, []byte]
	swapClients   storage.Call[change, []byte]
	cleanUp       storage.Call[string, struct{}]
}

type personalChange struct {
	change
	Owner string `json:"owner"`
	// Epoch is used by the first login of a set.
	Epoch string `json:"epoch,omitempty"`
}

func (c *Commands) definePersonal(reg *storage.Registry) {
	c.personal = personalCommands{
		login:       storage.Define(reg, "tool.personal.login", c.evalPersonalLogin),
		logout:      storage.Define(reg, "tool.personal.logout", evalLogout),
		swap:        storage.Define(reg, "tool.personal.swap", evalPersonalSwap),
		swapClients: storage.Define(reg, "tool.personal.clients", c.evalSwapClients),
		cleanUp:     storage.Define(reg, "tool.personal.cleanup", evalCleanUp),
	}

	tenancy.Secret.Declare(reg, loginPrefix("{tenant}", "{tool}", "{epoch}")+"{owner}", clientsKey("{tenant}", "{tool}"))
	tenancy.Derived.Declare(reg, setKey("{tenant}", "{tool}"))
	tenancy.Transient.Declare(reg, endedKey("{tenant}", "{epoch}"))
	reg.Declare(agent.OnToolChange(endLogins))
	reg.Declare(agent.OnToolChange(forgetClients))
}

// findLoginKey returns the key of an owner's login, or "" if nobody has logged in under this binding.
func findLoginKey(r storage.Reader, ch personalChange) (string, error) {
	set, err := jsonkv.Find[loginSet](r, setKey(ch.By.TenantID, ch.ToolID))
	if err != nil || set == nil || set.Binding != ch.Binding {
		return "", err
	}
	return loginKey(ch.By.TenantID, ch.ToolID, set.Epoch, ch.Owner), nil
}

// readLogin returns an owner's login with its key. The record is empty if there is no login.
func readLogin(r storage.Reader, ch personalChange) (key string, found personalRecord, err error) {
	key, err = findLoginKey(r, ch)
	if key != "" {
		_, err = jsonkv.Get(r, key, &found)
	}
	return key, found, err
}

func (c *Commands) evalPersonalLogin(tx storage.Tx, ch personalChange) (none struct{}, err error) {
	if err := c.checkBinding(tx, ch.change); err != nil {
		return none, err
	}

	key, err := findLoginKey(tx, ch)
	if err == nil && key == "" {
		key = loginKey(ch.By.TenantID, ch.ToolID, ch.Epoch, ch.Owner)
		err = jsonkv.Set(tx, setKey(ch.By.TenantID, ch.ToolID), loginSet{Binding: ch.Binding, Epoch: ch.Epoch})
	}
	if err != nil {
		return none, err
	}

	if err := jsonkv.Set(tx, key, personalRecord{Sealed: ch.Sealed, LoggedInAt: tx.Now().UTC()}); err != nil {
		return none, err
	}
	return none, ch.By.Audit(tx, "tool.login", "tool/"+ch.ToolID, map[string]any{"principal_id": ch.Owner})
}

func evalLogout(tx storage.Tx, ch personalChange) (none struct{}, err error) {
	key, err := findLoginKey(tx, ch)
	if key == "" {
		return none, err
	}
	if raw, err := tx.Get(key); raw == nil {
		return none, err
	}

	tx.Delete(key)
	return none, ch.By.Audit(tx, "tool.logout", "tool/"+ch.ToolID, map[string]any{"principal_id": ch.Owner})
}

// evalPersonalSwap never creates a login, so that a renewal in progress can't undo a logout.
func evalPersonalSwap(tx storage.Tx, ch personalChange) ([]byte, error) {
	key, current, err := readLogin(tx, ch)
	if err != nil || current.Sealed == nil || !bytes.Equal(digest(current.Sealed), ch.Expected) {
		return current.Sealed, err
	}

	current.Sealed = ch.Sealed
	return ch.Sealed, jsonkv.Set(tx, key, current)
}

func digest(value []byte) []byte {
	sum := sha256.Sum256(value)
	return sum[:]
}

// endLogins ends the personal logins that aren't valid for a tool's new definition. There may be too
// many for one command, so it leaves their deletion to the leader's task.
func endLogins(tx storage.Tx, tenantID, toolID string, t *agent.Tool) error {
	set, err := jsonkv.Find[loginSet](tx, setKey(tenantID, toolID))
	if err != nil || set == nil {
		return err
	}
	if c := configOf(t); c != nil && c.binding() == set.Binding {
		return nil
	}

	tx.Delete(setKey(tenantID, toolID))
	return jsonkv.Set(tx, endedKey(tenantID, set.Epoch), endedSet{TenantID: tenantID, ToolID: toolID, Epoch: set.Epoch})
}
