package cli

import (
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// adminKey follows a suggested command that needs a platform administrator's key. It keeps
// QualifyCommands from adding the user's own key, and is dropped where the command finds the right one.
const adminKey = " --key-file ADMIN_KEY_FILE"

// otherRole begins the hint for a missing scope. The role follows.
const otherRole = "retry with a role that has this permission: --as "

// otherKey is the hint for a refused key, which may be the one that "keys list" would find.
const otherKey = "the key may have expired or been revoked; check with another administrator's key: agentos keys list" +
	adminKey + "; if you have no valid key, run agentos admin recover on a node's machine"

// aboutKey matches the messages that refuse the caller's credential, and not a join secret or a certificate.
var aboutKey = regexp.MustCompile(`credential|\bkey\b|sign in`)

// roleHint names the least role that has the missing scope. No role helps with any other refusal, such
// as that of a private address or of a partner's grant.
func roleHint(e *fault.Error) string {
	scope, _ := e.Details["scope"].(string)
	if e.Details["peer"] != nil || strings.Contains(e.Message, " grant ") {
		return ""
	}
	for _, role := range []tenancy.Role{RoleUser, RoleTenantAdmin, RolePlatformAdmin} {
		if slices.Contains(tenancy.AssignableScopes([]tenancy.Role{role}), tenancy.Scope(scope)) {
			return otherRole + string(role)
		}
	}
	return ""
}

// forCredential adapts a hint to where the user's credential came from.
func (a *App) forCredential(hint string) string {
	role, lacksRole := strings.CutPrefix(hint, otherRole)
	switch {
	case hint == otherKey && a.loginOverridesKey:
		return "sign in again: agentos login; to use the context's key instead, add --as ROLE, or run agentos logout"
	case hint == otherKey && a.byToken:
		return "sign in again: agentos login; if your identity provider has just changed its keys, wait a minute first"
	case hint == otherKey:
		return hint
	case lacksRole && a.loginOverridesKey:
		return "your login lacks the role " + role + "; to use the context's key instead, add --as " + role
	case lacksRole && (a.keyFile != "" || a.calledContext != "" || a.byToken):
		hint = "this command requires a key with the role " + role + "; pass it with --key-file, or create a key: " +
			"agentos keys create --principal PRINCIPAL --role " + role + adminKey
	}
	if a.keyFile == "" {
		return strings.Replace(hint, adminKey, "", 1)
	}
	return hint
}

// missingKind matches the kind of object that a node's message misses.
var missingKind = regexp.MustCompile(`(?:There is|has) no (?:such )?(\w+)`)

// listHint suggests the list of the kind that is missing, which need not be the kind of the command.
func listHint(e *fault.Error) string {
	m := missingKind.FindStringSubmatch(e.Message)
	if m == nil || e.Details["peer"] != nil || strings.Contains(e.Message, "'agentos ") {
		return ""
	}
	switch kind := m[1]; kind {
	case "agent", "tool", "run", "file", "call", "model", "route", "schedule", "webhook", "budget", "tenant":
		return "agentos " + kind + "s list shows the available ids"
	case "policy", "ruleset":
		return "agentos rulesets list shows the available ids"
	case "peering":
		return "agentos peerings list shows the available ids"
	}
	return ""
}

// unavailableHint suggests where to look for what is unavailable.
func unavailableHint(e *fault.Error) string {
	service, _ := e.Details["service"].(string)
	peer, _ := e.Details["peer"].(string)
	switch {
	case service == "quorum":
		return "agentos cluster status shows which members are down"
	case service == "disk":
		return "agentos cluster status shows which disks are full; to free space, see the runbook AgentOSDiskFull"
	case service == "clock":
		return "agentos cluster status names the member; set its clock, or use a context from another member"
	case peer != "":
		return "agentos peers check " + ShellQuote(peer) + adminKey + " diagnoses the connection to the peer"
	case slices.Contains([]string{"", "node", "cluster", "session", "worker"}, service):
		return hintUp
	}
	return "" // the node is running, and names the server that isn't
}

// CommonCharsets continues a hint that asks for a file's encoding.
const CommonCharsets = "such as --charset windows-1252 (western Europe and America), windows-1250 (central Europe), " +
	"windows-1251 (Cyrillic), utf-16le or utf-16be"
