package agent

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// An old outside agent may have a config.oauth that was stored as it was sent, and ignored. Such a tool
// keeps working without OAuth until it is put again.

const ignoredOAuthNotice = "config.oauth is ignored, because the tool was stored by a release that didn't support it. " +
	"Put the tool again to use OAuth, or put it without config.oauth."

// markIgnoredOAuth sets IgnoresOAuth in a tool that was read. Sealing hides the evidence, and stores the mark.
func (t *Tool) markIgnoredOAuth() {
	if t.Card != nil && len(t.SealedSecrets) == 0 && !t.IgnoresOAuth {
		oauth := membersOf(t.Config)["oauth"]
		t.IgnoresOAuth = oauth != nil && string(oauth) != "null" && !hasPreparedOAuth(t.Config)
	}
}

// hasPreparedOAuth reports whether an outside agent's config is as package toolauth stores it. It
// judges by form alone, so that a node with a wrong seal key comes to the same result. A plain secret
// may look like a sealed one by chance, so the order of the members counts too.
func hasPreparedOAuth(config json.RawMessage) bool {
	const (
		beginning    = `{"grant":"client_credentials","client_id":`
		sealVersion  = 1
		sealOverhead = 1 + 12 + 16 // the version, the nonce and the tag
	)

	members, _ := rawjson.Members(config) // the caller has found a member
	sorted := slices.IsSortedFunc(members, func(a, b rawjson.Member) int { return strings.Compare(a.Name, b.Name) })

	var secrets struct {
		ClientSecret string `json:"client_secret"`
		PrivateKey   string `json:"private_key"`
	}
	oauth := membersOf(config)["oauth"]
	if !sorted || !bytes.HasPrefix(oauth, []byte(beginning)) || json.Unmarshal(oauth, &secrets) != nil {
		return false
	}

	sealed, err := base64.RawURLEncoding.Strict().DecodeString(secrets.ClientSecret + secrets.PrivateKey)
	return err == nil && len(sealed) > sealOverhead && sealed[0] == sealVersion
}

// EffectiveConfig returns t's config without an ignored member oauth, which may even be malformed.
func EffectiveConfig(t *Tool) json.RawMessage {
	if !t.IgnoresOAuth {
		return t.Config
	}

	members, _ := rawjson.Members(t.Config) // only an object gets the mark
	return rawjson.Object(slices.DeleteFunc(members, func(m rawjson.Member) bool { return m.Name == "oauth" }))
}
