package cli

import "github.com/spf13/cobra"

// ClientToolsFlags adds --client-tools and --no-client-tools to a command that writes routes.
func ClientToolsFlags(cmd *cobra.Command) {
	SwitchFlags(cmd, "client-tools",
		"let peers see and call the tools that a chat client sends, as a coding agent must",
		"withhold the client's tools from peers; the default of a new route")
}

// FormatClientTools says whether a route's partners can call a client's tools.
func FormatClientTools(withheld bool) string {
	if withheld {
		return "withheld: the peer can't see or call a client's tools"
	}
	return "sent: the peer can call any tool that a client offers; prevent it with --no-client-tools"
}
