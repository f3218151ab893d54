package harness

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Internet connects the gateways of sites. It works only inside InNamespace.
type Internet struct {
	network *Network
	ca      *Authority // signs the certificates of ingresses and APIs
	dir     string
	names   string // the content of /etc/hosts
}

// Site is one organisation's network, with a cluster in mode prod. Its nodes run on machines of
// their own, 10.0.0.11 and up in every site, and reach nothing but each other and the gateway. The
// gateway forwards no packets: only an ingress or a proxy on it connects the site with others.
type Site struct {
	*Cluster
	// Domain is the public name of the gateway, agents.ORGANIZATION.example.
	Domain  string
	Gateway *Host
	// Dir is the working directory of CLI.
	Dir      string
	internet *Internet
	machines *int   // how many the network has
	pemFile  string // the certificate for Domain and 127.0.0.1, and its key
}

// NewInternet creates an Internet without sites.
func NewInternet(tb testing.TB) *Internet {
	tb.Helper()
	w := &Internet{network: NewNetwork(tb, 0), ca: NewAuthority(tb, "web.example"), dir: tb.TempDir(), names: "127.0.0.1 localhost\n"}
	hosts := writeFile(tb, w.dir, "hosts", w.names)
	if err := syscall.Mount(hosts, "/etc/hosts", "", syscall.MS_BIND, ""); err != nil { // private to this process
		tb.Fatalf("mount /etc/hosts: %v", err)
	}
	return w
}

// AddSite adds a site without nodes. Add all sites before anything is started, because programs
// cache the names that they know.
func (w *Internet) AddSite(tb testing.TB, binary string, starter *Starter, organization string) *Site {
	tb.Helper()
	s := &Site{
		Cluster: NewOrganization(tb, binary, starter, organization), Domain: "agents." + organization + ".example",
		Gateway: w.network.AddHost(tb), Dir: tb.TempDir(), internet: w, machines: new(int),
	}
	s.Gateway.ip("link", "add", "lan", "type", "bridge")
	s.Gateway.ip("addr", "add", gatewayAddr+"/24", "dev", "lan")
	s.Gateway.ip("link", "set", "lan", "up")
	w.names += s.Gateway.Addr + " " + s.Domain + "\n"
	writeFile(tb, w.dir, "hosts", w.names)

	cert := w.ca.Issue(tb, Identity{Hosts: []string{s.Domain, "127.0.0.1"}, Until: time.Now().Add(12 * time.Hour)})
	s.pemFile = writePEM(tb, s.dir, "agents.pem", cert)
	s.apiTLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	s.apiTLS.RootCAs.AddCert(w.ca.cert)
	writeFile(tb, s.dir, "seal.key", randomKey())
	writeFile(tb, s.dir, "gossip.key", randomKey())
	return s
}

// Neighbor returns the site of another organisation in the same network, so that the nodes of both
// reach each other directly.
func (s *Site) Neighbor(tb testing.TB, organization string) *Site {
	tb.Helper()
	n := *s
	n.Cluster, n.Dir = NewOrganization(tb, s.binary, s.starter, organization), tb.TempDir()
	n.apiTLS = s.apiTLS
	writeFile(tb, n.dir, "seal.key", randomKey())
	writeFile(tb, n.dir, "gossip.key", randomKey())
	return &n
}

// Start starts the site's nodes with these names, and waits until all are voters. They have a web
// listener and the built-in model, and trust the ingresses of all sites. args are further flags.
func (s *Site) Start(tb testing.TB, names []string, args ...string) {
	tb.Helper()
	args = append([]string{
		"--mode=prod", "--organization=" + s.Organization, "--builtin-backend=on",
		"--api-tls-cert-file=" + s.pemFile, "--api-tls-key-file=" + s.pemFile,
		"--seal-key-file=" + filepath.Join(s.dir, "seal.key"), "--gossip-key-file=" + filepath.Join(s.dir, "gossip.key"),
		"--federation-web-listen=:8426", "--federation-web-ca-file=" + s.internet.ca.CertFile,
	}, args...)
	for _, name := range names {
		s.AddNodeOn(tb, s.addMachine(), name, args...)
	}
	s.AwaitVoters(tb, min(len(s.Nodes), 5))
	tb.Cleanup(func() {
		if tb.Failed() {
			for _, n := range s.Nodes {
				tb.Logf("the log of %s/%s ends:\n%s", s.Organization, n.Name, tail(n.Output(), 2000))
			}
		}
	})
}

// addMachine adds a machine to the site's own network.
func (s *Site) addMachine() *Host {
	*s.machines++
	i := *s.machines
	h := &Host{Netns: fmt.Sprintf("%sn%d", s.Gateway.Netns, i), Addr: fmt.Sprintf("10.0.0.%d", 10+i), n: s.Gateway.n}
	h.n.ip("netns", "add", h.Netns)
	s.Gateway.ip("link", "add", h.Netns, "type", "veth", "peer", "name", "eth0", "netns", h.Netns)
	s.Gateway.ip("link", "set", h.Netns, "master", "lan", "up")
	h.ip("link", "set", "lo", "up")
	h.ip("addr", "add", h.Addr+"/24", "dev", "eth0")
	h.ip("link", "set", "eth0", "up")
	return h
}

// CLI runs agentos with an API key on the machine of the first running node. It calls the admin
// listener if admin is set, and otherwise the API.
func (s *Site) CLI(tb testing.TB, key string, admin bool, args ...string) Outcome {
	tb.Helper()
	n := s.Nodes[s.running()]
	url := n.URL()
	if admin {
		url = n.AdminURL()
	}
	env := []string{
		"AGENTOS_API_URL=" + strings.Replace(url, "http:", "https:", 1),
		"AGENTOS_KEY_FILE=" + writeFile(tb, tb.TempDir(), "key", key),
		"AGENTOS_CA_FILE=" + s.internet.ca.CertFile,
	}
	return n.Machine.Run(tb, 2*time.Minute, s.Dir, env, append([]string{s.binary}, args...)...)
}

// prodClient returns a client for a node in mode prod. It adds TLS below its http URL, and sends
// calls under /v1/admin/ to the admin listener, so that it works like the client of any other node.
func (n *Node) prodClient(key string) *Client {
	dial := new(net.Dialer).DialContext
	if n.Machine != nil {
		dial = n.Machine.Dial
	}

	c := newClient(n.URL(), key, func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, n.c.apiTLS), nil
	})
	c.http.Transport = adminRouter{c.http.Transport.(*http.Transport), strings.TrimPrefix(n.AdminURL(), "http://")}
	return c
}

type adminRouter struct {
	*http.Transport
	adminAddr string
}

// RoundTrip implements http.RoundTripper.
func (a adminRouter) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.Path, "/v1/admin/") {
		r = r.Clone(r.Context())
		r.URL.Host = a.adminAddr
	}
	return a.Transport.RoundTrip(r)
}

func randomKey() string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key)
}

// writeFile writes a private file, and returns its path.
func writeFile(tb testing.TB, dir, name, text string) string {
	tb.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

// writePEM writes a certificate and its key to one file, and returns its path.
func writePEM(tb testing.TB, dir, name string, cert *tls.Certificate) string {
	tb.Helper()
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		tb.Fatal(err)
	}
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	return writeFile(tb, dir, name, string(both))
}
