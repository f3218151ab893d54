// Package guesses holds the names that users of other tools try: Nomad, Consul, kubectl,
// docker and Tailscale. It also holds the former names of our own commands. They are suggested, never
// accepted, so they don't become part of the grammar.
package guesses

// Commands maps what people type to the command that does it. Nouns are singular or plural as
// in the command tree.
var Commands = map[string]string{
	"start": "up", "dev": "up", "deploy": "up", "init": "up", "quickstart": "up",
	"stop": "down", "shutdown": "down",
	"destroy": "nuke", "reset": "nuke", "clean": "nuke",
	"info": "status", "health": "status", "cluster-info": "cluster status",
	"serve": "node run", "server": "node run", "daemon": "node run",
	"join": "node run --join", "leave": "cluster remove",
	"members": "cluster members", "nodes": "cluster members",
	"drain": "cluster drain", "cordon": "cluster drain", "uncordon": "cluster drain --undo",
	"monitor": "logs", "snapshot": "backup", "bugreport": "debug", "doctor": "validate", "plan": "diff",
	"ping": "peers ping", "netcheck": "peers check", "capabilities": "peers get", "whois": "peers get",
	"federation": "peers", "partners": "peers", "pair": "peerings create", "invite": "peerings create",
	"catalog": "offers list",
	"run":     "runs create --agent", "exec": "runs create --agent", "ps": "runs list", "ls": "runs list", "list": "runs list",
	"kill": "runs cancel", "cancel": "runs cancel", "watch": "runs watch", "attach": "runs watch",
	"chat": "models chat", "auth": "login", "signin": "login", "signout": "logout", "switch": "contexts use",

	"cluster leave": "cluster remove",
	"cluster start": "up", "cluster up": "up", "cluster stop": "down", "cluster down": "down",
	"cluster bootstrap": "cluster create",
	"cluster list":      "cluster members", "cluster nodes": "cluster members", "cluster peers": "cluster members",
	"cluster health": "cluster status", "cluster leader": "cluster status",
	"cluster backup": "backup", "cluster snapshot": "backup", "cluster restore": "restore",

	"node join": "node run --join", "node init": "node run --init", "node start": "node run",
	"node list": "cluster members", "node members": "cluster members", "node status": "cluster status",
	"node drain": "cluster drain", "node remove": "cluster remove", "node leave": "cluster remove",
	"node restart": "restart", "node logs": "logs",

	"peers capabilities": "peers get", "peers features": "peers get", "peers test": "peers check",
	"peers add": "peerings create", "peers create": "peerings create", "peers invite": "peerings create",
	"peers connect": "peerings create", "peers accept": "peerings accept", "peers join": "peerings accept",
	"peers delete": "peerings delete",

	"peerings join": "peerings accept", "peerings establish": "peerings accept",
	"peerings generate-token": "peerings create",
	"offers accept":           "offers use", "offers buy": "offers use", "offers sell": "offers put",
	"agents run": "runs create --agent", "runs run": "runs create --agent", "runs submit": "runs create --agent",
	"backup create": "backup", "backup save": "backup", "backup restore": "restore",
	"contexts switch": "contexts use", "contexts use-context": "contexts use",
	"contexts get-contexts": "contexts list", "contexts current-context": "contexts list",
	"contexts set-context": "contexts put",

	// Former names.
	"cluster secret revoke": "cluster secret delete", "contexts set": "contexts put", "files add": "files create",
	"keys issue": "keys create", "keys revoke": "keys delete",
	"models connect": "models put", "models disconnect": "models delete",
	"offers add": "offers put", "offers create": "offers put", "offers remove": "offers delete",
	"peerings invite": "peerings create", "peerings revoke": "peerings delete",
}

// The hints for things that have no command of their own.
const (
	HintConsole = "every node serves the console at /console/ of its API address; in the demo, that is " +
		"http://localhost:8420/console/"
	hintPeople = "people are principals with API keys; see agentos keys list --principal ID, " +
		"and \"Remove a person\" in docs/how-to/tenants.md"
)

// Topics maps the names of such things to their hints.
var Topics = map[string]string{
	"ui": HintConsole, "gui": HintConsole, "web": HintConsole, "console": HintConsole, "dashboard": HintConsole,
	"open": HintConsole,
	"user": hintPeople, "users": hintPeople, "person": hintPeople, "people": hintPeople,
	"principal": hintPeople, "principals": hintPeople, "account": hintPeople, "accounts": hintPeople,
	"role": hintPeople, "roles": hintPeople,
}

// DestructiveCommands and DestructiveFlags delete, stop or replace something. A similar spelling never
// suggests them: it may come from another word, and people run what a hint says.
var (
	DestructiveCommands = []string{
		"cancel", "decline", "delete", "deny", "disable", "disconnect", "down", "drain", "finalize", "forget", "logout",
		"nuke", "pause", "prune", "recover", "redeploy", "release", "remove", "restart", "restore", "retire-ca", "revert",
		"revoke", "rotate", "rotate-ca", "rotate-gossip-key", "suspend", "unload",
	}
	DestructiveFlags = []string{
		"abandon", "delete", "erase", "force", "hard", "none", "prune", "remove", "revoke-others", "withdraw", "yes-really",
	}
)

// Nouns maps other names of a group of commands to its own. Singular forms need no entry.
var Nouns = map[string]string{
	"nodes": "node", "server": "node", "servers": "node", "member": "node", "members": "node",
	"clusters": "cluster", "operator": "cluster", "swarm": "cluster", "raft": "cluster",
	"job": "runs", "jobs": "runs", "task": "runs", "tasks": "runs", "pods": "runs", "alloc": "runs",
	"namespace": "tenants", "namespaces": "tenants", "ns": "tenants",
	"token": "keys", "tokens": "keys", "acl": "keys",
	"partner": "peers", "partners": "peers", "federation": "peers",
	"policy": "rulesets", "policies": "rulesets", "kv": "memory", "cron": "schedules", "config": "contexts",
	"backups": "backup", "snapshot": "backup",
}

// Verbs maps a verb to those that may mean the same. The first that a group has is suggested.
var Verbs = map[string][]string{
	"ls": {"list"}, "ps": {"list"}, "all": {"list"}, "get": {"status", "list"}, "show": {"get", "status", "list"},
	"describe": {"get", "status"}, "inspect": {"get", "status"}, "info": {"get", "status"},
	"view": {"get"}, "read": {"get"}, "cat": {"get"}, "status": {"get"},
	"add": {"put", "create"}, "new": {"put", "create"}, "create": {"put"}, "put": {"create"},
	"set": {"put", "update"}, "update": {"put"}, "edit": {"put", "update"}, "apply": {"put"},
	"write": {"put"}, "register": {"put"}, "upload": {"create"},
	"run": {"create", "trigger"}, "start": {"create", "resume"}, "submit": {"create"},
	"rm": {"delete", "remove"}, "del": {"delete", "remove"}, "remove": {"delete"}, "destroy": {"delete"},
	"delete": {"remove", "cancel"},
	"stop":   {"cancel", "pause", "suspend", "disable"}, "kill": {"cancel"}, "abort": {"cancel"},
	"logs": {"watch"}, "log": {"watch"}, "tail": {"watch"}, "follow": {"watch"}, "events": {"watch"},
	"attach": {"watch"}, "wait": {"watch"},
	"restart": {"retry"}, "rerun": {"retry"}, "rollback": {"revert"}, "history": {"revisions"}, "reject": {"deny"},
}

// Flags maps a flag to those that may mean the same, with or without a value. The first that a
// command has is suggested.
var Flags = map[string][]string{
	"json": {"output json"}, "yaml": {"output yaml"}, "format": {"output json"},
	"address": {"api-url"}, "addr": {"api-url"}, "http-addr": {"api-url"}, "server": {"api-url"},
	"host": {"api-url"}, "H": {"api-url"}, "url": {"api-url"}, "endpoint": {"api-url"},
	"token": {"join-token-file", "token-file", "key-file"}, "key": {"key-file"}, "api-key": {"key-file"},
	"ca-cert": {"ca-file"}, "cacert": {"ca-file"}, "certificate-authority": {"ca-file"},
	"namespace": {"tenant"}, "n": {"lines", "tenant"},
	"organization": {"org"}, "organisation": {"organization", "org"},
	"follow": {"watch"}, "wait": {"watch"}, "w": {"watch", "follow"}, "f": {"file", "follow", "watch", "yes-really"},
	"watch": {"follow"}, "tail": {"lines"},
	"force": {"yes-really"}, "yes": {"yes-really"}, "y": {"yes-really"},
	"a": {"all"}, "A": {"all"}, "v": {"verbose"}, "verbose": {"all"},
	"selector": {"label"}, "l": {"label"}, "filename": {"file"},
	"prompt": {"text"}, "input": {"text"}, "message": {"text"},
	"retry-join": {"join"}, "bootstrap": {"init"}, "node-name": {"stack-id"}, "name": {"stack-id"},
}
