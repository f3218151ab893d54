package node

import "github.com/nexixai/agentos/agent/toolauth"

// openToolAuth opens the service that holds the OAuth tokens of MCP servers.
func (n *Node) openToolAuth() {
	w := &n.w
	o := toolauth.Options{
		Store: w.store, Commands: w.commands.toolAuth, Client: w.servers, Public: w.public, Version: n.o.Build.Version,
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = seal
	}
	w.toolAuth = toolauth.New(o)
	n.down.close("tokens of tools", w.toolAuth.Close)
}
