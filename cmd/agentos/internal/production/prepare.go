package production

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
)

// The files below the directory of a cluster. The machine of each node gets the directory of keys, and the node's own settings.
const (
	JoinSecret = "keys/join.secret"
	SealKey    = "keys/seal.key"
	AdminKey   = "admin.key"
	// OwnerKey is a platform administrator's key in the first tenant, which suffices for everything.
	OwnerKey = "owner.key"
	// APICA holds the certificate and the key of the CA that signs APICertificate. No node gets it.
	APICA = "api-ca.pem"
	// APICertificate is what clients have to trust. A generated one includes its CA's certificate.
	APICertificate = "keys/api.crt"
	// CAFingerprint is there once the cluster exists.
	CAFingerprint = "ca.fingerprint"

	// GossipKey is read only when a cluster is created.
	GossipKey = "keys/gossip.key"
	// APIKey is the private key of APICertificate.
	APIKey = "keys/api.pem"
)

// Prepare creates what is missing in dir, and returns the names of the files that it has made. It fails if the join secret there doesn't
// admit all nodes of the answers, because a node was added since, or if a key is missing that an existing cluster uses: a new one would be
// of no use.
func Prepare(dir string, a Answers) (made []string, err error) {
	if err := a.validate(); err != nil {
		return nil, err
	}
	if err := durable.MkdirAll(filepath.Join(dir, "keys"), 0o700); err != nil {
		return nil, err
	}
	if err := gitignore.Protect(dir, a.ownNames()...); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, CAFingerprint)); err == nil {
		for _, name := range []string{SealKey, GossipKey, JoinSecret} {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				return nil, fmt.Errorf("required file %s is missing; copy it from one of the cluster's machines", filepath.Join(dir, name))
			}
		}
	}
	put := func(name string, make func() (string, error)) {
		if _, statErr := os.Stat(filepath.Join(dir, name)); err != nil || statErr == nil {
			return
		}
		var text string
		if text, err = make(); err != nil {
			return
		}
		if err = durable.Create(filepath.Join(dir, name), []byte(text), 0o600); err == nil {
			made = append(made, name)
		}
	}
	put(SealKey, newKey)
	put(GossipKey, newKey)
	put(JoinSecret, func() (string, error) {
		secret, err := trust.NewJoinSecret(a.ids())
		return secret.Encode() + "\n", err
	})
	if err == nil {
		err = a.admitted(dir)
	}
	put(APIKey, newPrivateKey)
	if _, statErr := os.Stat(filepath.Join(dir, APICertificate)); statErr != nil { // an existing one has its issuer
		put(APICA, func() (string, error) { return a.newCA(time.Now()) })
		put(APICertificate, func() (string, error) { return a.certificate(dir, time.Now()) })
	}
	for _, id := range a.ids() {
		put(id+".yaml", func() (string, error) { return a.settings(id), nil })
	}
	return made, err
}

// ownNames returns the patterns of what the set-up, and a single node, write into a cluster's directory.
// The recovery from a leak adds a backup and the former data directory.
// Settings can contain secrets too, such as a database's password.
func (a Answers) ownNames() []string {
	names := []string{"keys", "data", "data.old", "*.backup", "*.key", APICA, CAFingerprint}
	for _, id := range a.ids() {
		names = append(names, id+".yaml")
	}
	return names
}

// Differing returns the names of the configuration files in dir that say something else than the answers, because one or the other was changed.
func Differing(dir string, a Answers) (names []string, err error) {
	for _, id := range a.ids() {
		text, err := textfile.Read(filepath.Join(dir, id+".yaml"))
		if err != nil {
			return nil, err
		}
		if string(text) != a.settings(id) {
			names = append(names, id+".yaml")
		}
	}
	return names, nil
}

// admitted fails if the join secret leaves out a node.
func (a Answers) admitted(dir string) error {
	text, err := textfile.ReadKey(filepath.Join(dir, JoinSecret))
	if err != nil {
		return err
	}
	secret, err := trust.ParseJoinSecret(text)
	if err != nil {
		return fmt.Errorf("%s: %w", JoinSecret, err)
	}
	for _, id := range a.ids() {
		if !secret.Admits(id) {
			name := filepath.Join(dir, JoinSecret)
			again := "run this command again"
			if _, err := os.Stat(filepath.Join(dir, CAFingerprint)); err == nil { // the cluster has to know the new one
				again = fmt.Sprintf("create a join secret for all nodes: 'agentos cluster secret create --nodes %s --out %s'",
					strings.Join(a.ids(), ","), name)
			}
			return fmt.Errorf("node %s can't join: the join secret in %s is valid only for nodes %s; delete the file, then %s",
				id, name, strings.Join(secret.Nodes, ", "), again)
		}
	}
	return nil
}

func newKey() (string, error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // crypto/rand never fails
	return base64.StdEncoding.EncodeToString(key) + "\n", nil
}

// settings returns the configuration file of one node.
func (a Answers) settings(id string) string {
	in := func(name string) string {
		dir := a.ConfigDir
		if dir == "" {
			dir = "/etc/agentos"
		}
		return path.Join(dir, name)
	}
	data := a.DataDir
	if data == "" {
		data = "/var/lib/agentos"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# Settings of node %s. \"agentos node run --help\" lists all there are.\n", id)
	for _, s := range [][2]string{
		{"mode", "prod"},
		{"organization", a.Organization},
		{"stack_id", id},
		{"data_dir", data},
		{"join_secret_file", in(JoinSecret)},
		{"seal_key_file", in(SealKey)},
		{"gossip_key_file", in(GossipKey)},
		{"api_tls_cert_file", in(APICertificate)},
		{"api_tls_key_file", in(APIKey)},
	} {
		fmt.Fprintf(&b, "%s: %q\n", s[0], s[1])
	}
	fmt.Fprintf(&b, "join: [%s]\n", `"`+strings.Join(a.Addresses(), `", "`)+`"`)
	for listener, name := range []string{"api", "federation", "cluster", "gossip"} {
		address := a.address(id, listener)
		fmt.Fprintf(&b, "%s_listen: %q\n%[1]s_advertise: %[3]q\n", name, listenAddress(address), address)
	}
	fmt.Fprintf(&b, "admin_listen: %q\n", a.adminListen(id))
	_, port, _ := net.SplitHostPort(a.address(id, metricsPort))
	fmt.Fprintf(&b, "metrics_listen: %q # plain HTTP; \":%[2]s\" lets a Prometheus on another machine in\n", net.JoinHostPort("127.0.0.1", port), port)
	return a.settingsOf(id).applyTo(b.String())
}
