package install

import (
	"fmt"
	"net"
	"strconv"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/node"
)

// checkUnit fails if the service's unit forbids what the node's settings need.
func (s *session) checkUnit() error {
	const edit = "run 'sudo systemctl edit agentos', and add below [Service]: "

	if !s.m.UnitMayWrite(s.options.DataDir) {
		return cli.Fail(cli.ExitUsage, fmt.Errorf("the service may not write to data_dir %s", s.options.DataDir),
			"remove data_dir from "+s.m.Config+", or "+edit+"ReadWritePaths="+s.options.DataDir)
	}

	for _, listener := range []string{"api", "federation", "federation-web", "cluster", "gossip", "admin", "metrics"} {
		setting := listener + "-listen"
		_, text, _ := net.SplitHostPort(s.settings[setting])
		port, _ := strconv.Atoi(text)

		if !s.m.UnitMayBind(port) {
			return cli.Fail(cli.ExitUsage, fmt.Errorf("the service may not open the port %d of %s", port, node.Key(setting)),
				edit+"CapabilityBoundingSet=CAP_NET_BIND_SERVICE and AmbientCapabilities=CAP_NET_BIND_SERVICE")
		}
	}
	return nil
}
