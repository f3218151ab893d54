package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	// gatewayAddr is the address of a gateway within its site.
	gatewayAddr = "10.0.0.1"
	// ProxyPassword is the password of every site's proxy, and ProxyURL the --federation-proxy for it.
	ProxyPassword = "pr0xy-passw0rd"
	ProxyURL      = "http://agentos:" + ProxyPassword + "@" + gatewayAddr + ":3128"
)

// Daemon is a third-party program on a site's gateway. Its Process changes with every Start.
type Daemon struct {
	*Process
	site *Site
	argv []string
	port string
}

// URL returns the URL of the site's ingress, for an invitation.
func (s *Site) URL() string { return "https://" + s.Domain }

// Nginx starts nginx as an ingress that terminates TLS at port 443. Like the other ingresses, it has
// the configuration in docs/how-to/networks.md, and needs the site's nodes to have been started.
func (s *Site) Nginx(tb testing.TB) *Daemon {
	tb.Helper()
	return s.nginx(tb, s.documented(tb, "nginx", "proxy_pass"))
}

// NoUpgradePath is where FaultyNginx passes requests on without their Upgrade header.
const NoUpgradePath = "/no-upgrade"

// FaultyNginx is like Nginx, with two usual mistakes beside the correct configuration: NoUpgradePath,
// and a certificate of an unknown CA at the gateway's IP address.
func (s *Site) FaultyNginx(tb testing.TB) *Daemon {
	tb.Helper()
	noUpgrade := "location = " + NoUpgradePath + " { proxy_pass http://agentos/v1/federation/connect; }\nlocation "
	unknown := NewAuthority(tb, "unknown.example").Issue(tb, Identity{Hosts: []string{s.Gateway.Addr}})
	untrusted := fmt.Sprintf("server { listen 443 ssl default_server; ssl_certificate %s; ssl_certificate_key %[1]s; }\n",
		writePEM(tb, s.dir, "unknown.pem", unknown))
	return s.nginx(tb, strings.Replace(s.documented(tb, "nginx", "proxy_pass"), "location ", noUpgrade, 1)+untrusted)
}

func (s *Site) nginx(tb testing.TB, servers string) *Daemon {
	tb.Helper()
	config := "daemon off;\nmaster_process off;\nuser root;\npid nginx.pid;\nevents { worker_connections 4096; }\n" +
		"http {\naccess_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "scgi", "uwsgi"} {
		config += kind + "_temp_path " + kind + ";\n"
	}
	config += servers + "}\n"
	return s.daemon(tb, "443", "nginx", config, "-p", s.dir, "-e", "stderr", "-c")
}

// HAProxy starts HAProxy as an ingress that terminates TLS at port 443.
func (s *Site) HAProxy(tb testing.TB) *Daemon {
	tb.Helper()
	return s.haproxy(tb, "mode http")
}

// HAProxySNI starts HAProxy as a load balancer that routes TCP by SNI. The nodes must advertise
// Domain with port 443.
func (s *Site) HAProxySNI(tb testing.TB) *Daemon {
	tb.Helper()
	return s.haproxy(tb, "mode tcp")
}

func (s *Site) haproxy(tb testing.TB, mode string) *Daemon {
	tb.Helper()
	return s.daemon(tb, "443", "haproxy", "global\n    maxconn 400\n"+s.documented(tb, "haproxy", mode), "-db", "-f")
}

// Proxy starts tinyproxy at ProxyURL. It requires the password, and allows CONNECT to port 443 only.
func (s *Site) Proxy(tb testing.TB) *Daemon {
	tb.Helper()
	config := fmt.Sprintf("Listen %s\nPort 3128\nConnectPort 443\nBasicAuth agentos %s\nMaxClients 400\nLogLevel Error\n",
		gatewayAddr, ProxyPassword)
	return s.daemon(tb, "3128", "tinyproxy", config, "-d", "-c")
}

// documented returns the block of docs/how-to/networks.md in a language that contains marker, with this
// site's name and certificate, and without the lines of nodes that it doesn't have.
func (s *Site) documented(tb testing.TB, language, marker string) string {
	tb.Helper()
	root, err := Root()
	if err != nil {
		tb.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "how-to", "networks.md"))
	if err != nil {
		tb.Fatal(err)
	}
	for block := range strings.SplitSeq(string(page), "```") {
		config, ok := strings.CutPrefix(block, language+"\n")
		if !ok || !strings.Contains(config, marker) {
			continue
		}
		lines := slices.DeleteFunc(slices.Collect(strings.Lines(config)), func(line string) bool {
			return strings.Contains(line, " 10.0.0.") &&
				!slices.ContainsFunc(s.Nodes, func(n *Node) bool { return strings.Contains(line, n.Host) })
		})
		adapt := strings.NewReplacer("agents.acme.example", s.Domain, "/etc/ssl/private/agents.pem", s.pemFile)
		return adapt.Replace(strings.Join(lines, ""))
	}
	tb.Fatalf("docs/how-to/networks.md has no %s block with %q", language, marker)
	return ""
}

// daemon starts a program with an empty environment. The path of its configuration follows args.
func (s *Site) daemon(tb testing.TB, port, program, config string, args ...string) *Daemon {
	tb.Helper()
	Needs(tb, program)
	path, err := exec.LookPath(program)
	if err != nil {
		tb.Fatal(err)
	}
	argv := append([]string{"ip", "netns", "exec", s.Gateway.Netns, "env", "-i", path}, args...)
	d := &Daemon{site: s, port: port, argv: append(argv, writeFile(tb, tb.TempDir(), program+".conf", config))}
	d.Start(tb)
	return d
}

// Start starts the program again after Kill, and waits until it listens.
func (d *Daemon) Start(tb testing.TB) {
	tb.Helper()
	d.Process = d.site.starter.Launch(tb, d.site.dir, nil, d.argv)
	if !Poll(time.Minute, 10*time.Millisecond, func() bool {
		conn, err := d.site.Gateway.Dial(context.Background(), "tcp", gatewayAddr+":"+d.port)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil || !Alive(d.Pid())
	}) || !Alive(d.Pid()) {
		tb.Fatalf("%v does not listen:\n%s", d.argv, tail(d.Output(), 4000))
	}
}

// Kill kills the program with SIGKILL and waits for its end.
func (d *Daemon) Kill(tb testing.TB) {
	tb.Helper()
	d.Signal(tb, syscall.SIGKILL)
	<-d.Done()
}
