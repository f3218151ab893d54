package production

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
)

// The files below the directory of a cluster. The machine of each node gets the directory of keys, and the node's own settings.
const (
	JoinSecret = "keys/join.secret"
	SealKey    = "keys/seal.key"
	AdminKey   = "admin.key"
	// APICertificate is what clients have to trust.
	APICertificate = "keys/api.crt"
	// CAFingerprint is there once the cluster exists.
	CAFingerprint = "ca.fingerprint"

	gossipKey = "keys/gossip.key"
	apiKey    = "keys/api.pem"
)

// ownName is the name in certificates that are made here.
const ownName = "AgentOS API"

// certificateLife is the validity of the API's certificate. It is long because nobody renews it but the operator, by another file.
const certificateLife = 10 * 365 * 24 * time.Hour

// Prepare creates what is missing in dir, and returns the names of the files that it has made. It fails if the join secret there doesn't
// admit all nodes of the answers, because a node was added since, or if a key is missing that an existing cluster uses: a new one would be
// of no use.
func Prepare(dir string, a Answers) (made []string, err error) {
	if err := a.validate(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(dir, "keys"), 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, CAFingerprint)); err == nil {
		for _, name := range []string{SealKey, gossipKey, JoinSecret} {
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
		if err = create(filepath.Join(dir, name), text, 0o600); err == nil {
			made = append(made, name)
		}
	}
	put(SealKey, newKey)
	put(gossipKey, newKey)
	put(JoinSecret, func() (string, error) {
		secret, err := trust.NewJoinSecret(a.ids())
		return secret.Encode() + "\n", err
	})
	if err == nil {
		err = a.admitted(dir)
	}
	put(apiKey, newPrivateKey)
	put(APICertificate, func() (string, error) { return a.certificate(filepath.Join(dir, apiKey), time.Now()) })
	for _, id := range a.ids() {
		put(id+".yaml", func() (string, error) { return a.settings(id), nil })
	}
	return made, err
}

// Differing returns the names of the files in dir that say something else than the answers, because one or the other was changed.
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
	text, err := textfile.Read(filepath.Join(dir, APICertificate))
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, fmt.Errorf("%s contains no certificate", filepath.Join(dir, APICertificate))
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, APICertificate), err)
	}
	lacks := func(name string) bool { return certificate.VerifyHostname(name) != nil }
	if certificate.Subject.CommonName == ownName && slices.ContainsFunc(a.apiNames(), lacks) { // the operator's own may have other names
		names = append(names, APICertificate)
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
		{"gossip_key_file", in(gossipKey)},
		{"api_tls_cert_file", in(APICertificate)},
		{"api_tls_key_file", in(apiKey)},
	} {
		fmt.Fprintf(&b, "%s: %q\n", s[0], s[1])
	}
	fmt.Fprintf(&b, "join: [%s]\n", `"`+strings.Join(a.Addresses(), `", "`)+`"`)
	for listener, name := range []string{"api", "federation", "cluster", "gossip"} {
		address := a.address(id, listener)
		host, port, _ := net.SplitHostPort(address)
		if ip := net.ParseIP(host); ip == nil || !ip.IsLoopback() {
			host = "" // all addresses of the machine, because its name may stand for any
		}
		fmt.Fprintf(&b, "%s_listen: %q\n%[1]s_advertise: %[3]q\n", name, net.JoinHostPort(host, port), address)
	}
	fmt.Fprintf(&b, "admin_listen: %q\n", a.adminListen(id))
	_, port, _ := net.SplitHostPort(a.address(id, metricsPort))
	fmt.Fprintf(&b, "metrics_listen: %q # plain HTTP; \":%[2]s\" lets a Prometheus on another machine in\n", net.JoinHostPort("127.0.0.1", port), port)
	return a.settingsOf(id).applyTo(b.String())
}

func newPrivateKey() (string, error) {
	_, keyPEM, err := trust.NewKey()
	return string(keyPEM), err
}

// apiNames returns the names and addresses by which clients call the API.
func (a Answers) apiNames() []string {
	names := append([]string{"127.0.0.1", "localhost"}, a.Names...)
	for _, id := range a.ids() {
		host, _, _ := net.SplitHostPort(a.address(id, apiPort))
		names = append(names, host)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// certificate returns a certificate of the API for all nodes, signed by its own key, which is in a file.
func (a Answers) certificate(keyFile string, now time.Time) (string, error) {
	text, err := textfile.Read(keyFile)
	if err != nil {
		return "", err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return "", fmt.Errorf("%s contains no key in PEM format", keyFile)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", keyFile, err)
	}
	key, ok := parsed.(crypto.Signer)
	if !ok {
		return "", fmt.Errorf("failed to create a certificate: the private key in %s must be an RSA, ECDSA or Ed25519 key", keyFile)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return "", err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: ownName, Organization: []string{a.Organization}},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(certificateLife),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	for _, name := range a.apiNames() {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), err
}
