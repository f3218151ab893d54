package cli

// NoClientToolsUsage describes the flag --no-client-tools of the commands that write routes.
const NoClientToolsUsage = "don't let peers see or call the tools that a chat client sends; " +
	"an existing route keeps its setting when left out"

// FormatClientTools says whether a route's partners can call a client's tools.
func FormatClientTools(withheld bool) string {
	if withheld {
		return "withheld: the peer can't see or call a client's tools"
	}
	return "sent: the peer can call any tool that a client offers; prevent it with --no-client-tools"
}
