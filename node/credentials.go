package node

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node/internal/datadir"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/tenancy"
)

// File names within the trust folder of a data directory. The certificate is written last: if it exists, so do the others.
const (
	nodeKeyName  = "node.key"
	nodeCertName = "node.crt"
	// CAName is the organisation's CA certificate, relative to the data directory.
	CAName       = datadir.TrustName + "/ca.crt"
	caName       = "ca.crt"
	gossipName   = "gossip.key"
	sealName     = "seal.key"
	foundingName = "founding.json"
)

// credentials are the node's certificate and its secret keys.
type credentials struct {
	tls *trust.Credentials
	key *ecdsa.PrivateKey
	// seal opens the cluster's secrets; nil if this node doesn't have the key.
	seal   *trust.Keyring
	gossip [][]byte // as they were at the start
	// founding is the record of a new cluster until the store holds it; nil afterwards.
	founding *foundingRecord
}

// foundingRecord is what a new cluster's store begins with.
type foundingRecord struct {
	registry.Cluster
	// JoinSecret lets the other nodes in; nil if the first one was started without.
	JoinSecret *registry.JoinSecret `json:"join_secret,omitempty"`
}

// loadCredentials reads the node's credentials, or creates them with a new cluster. Those of a node that still has to join one are
// trusted by nobody.
func (n *Node) loadCredentials() (*credentials, error) {
	if err := durable.MkdirAll(n.dir.Trust(""), 0o700); err != nil {
		return nil, fmt.Errorf("trust: %w", err)
	}
	c := new(credentials)
	_, err := os.Stat(n.dir.Trust(nodeCertName))
	switch {
	case AwaitsJoin(n.dir.Path):
		if _, err := n.sealKey(); err != nil { // a wrong setting is reported now, rather than when the node is admitted
			return nil, err
		}
		if c.key, err = n.nodeKey(); err == nil {
			c.tls, err = trust.NewWaitingCredentials(n.dir.id.StackID)
		}
		return c, err
	case errors.Is(err, os.ErrNotExist):
		err = n.createCluster()
	}
	if err != nil {
		return nil, err
	}
	return c, n.readCredentials(c)
}

// readCredentials reads the files of the trust folder.
func (n *Node) readCredentials(c *credentials) (err error) {
	key, err := n.sealKey()
	if err != nil {
		return err
	}
	c.seal = n.keyring(key)

	if err := n.finishKeyChange(); err != nil {
		return fmt.Errorf("trust: %w", err)
	}

	files := make(map[string][]byte)
	for _, name := range []string{nodeKeyName, nodeCertName, caName, gossipName} {
		if files[name], err = os.ReadFile(n.dir.Trust(name)); err != nil {
			return fmt.Errorf("trust: %w", err)
		}
	}
	if c.tls == nil {
		c.tls, err = trust.NewCredentials(files[nodeCertName], files[nodeKeyName], files[caName], nil)
	} else {
		err = c.tls.Replace(files[nodeCertName], files[nodeKeyName], files[caName])
	}
	if err != nil {
		return fmt.Errorf("failed to load node credentials from %s: %w", n.dir.Trust(nodeCertName), err)
	}
	if c.key, err = parseKey(files[nodeKeyName]); err != nil {
		return err
	}
	for line := range bytes.Lines(files[gossipName]) {
		key, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(line)))
		if err != nil {
			return fmt.Errorf("failed to load node credentials from %s: %w", n.dir.Trust(gossipName), err)
		}
		c.gossip = append(c.gossip, key)
	}
	return n.dir.readTrust(foundingName, &c.founding)
}

// readTrust reads a JSON file of the trust folder into v, unless it doesn't exist.
func (d *dataDir) readTrust(name string, v any) error {
	raw, err := os.ReadFile(d.Trust(name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(raw, v)
	}
	if err != nil {
		return fmt.Errorf("failed to load node credentials from %s: %w", d.Trust(name), err)
	}
	return nil
}

// nodeKey reads the node's private key, or creates it. It is saved before it is used, so that a repeated request to join
// comes from the same identity.
func (n *Node) nodeKey() (*ecdsa.PrivateKey, error) { return n.privateKey(nodeKeyName) }

// privateKey reads the key in a file of the trust folder, or creates that file.
func (n *Node) privateKey(name string) (*ecdsa.PrivateKey, error) {
	raw, err := os.ReadFile(n.dir.Trust(name))
	if err == nil {
		return parseKey(raw)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("trust: %w", err)
	}
	key, raw, err := trust.NewKey()
	if err != nil {
		return nil, err
	}
	return key, WriteFile(n.dir.Trust(name), raw, 0o600)
}

func parseKey(keyPEM []byte) (*ecdsa.PrivateKey, error) {
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, errors.New("trust: the node's private key is not in PEM format")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to parse the node's private key: %w", err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.New("trust: the node's private key must be an ECDSA key")
	}
	return key, nil
}

// createCluster creates the secrets of a new cluster: its CA, its gossip key and, if none is given, its seal key.
func (n *Node) createCluster() error {
	key, err := n.nodeKey()
	if err != nil {
		return err
	}
	seal, err := n.sealKey()
	if err == nil && seal == nil {
		made := trust.NewSealKey()
		seal, err = &made, n.writeKeys(sealName, made[:])
	}
	if err != nil {
		return err
	}
	authority, err := n.authority()
	if err != nil {
		return err
	}
	gossipKey, err := n.firstGossipKey()
	if err != nil {
		return err
	}
	caKey, err := authority.KeyPEM()
	if err != nil {
		return err
	}
	record := foundingRecord{Cluster: registry.Cluster{
		ID: n.dir.id.ClusterID, Organization: n.o.Organization, TrustDomain: authority.TrustDomain(), StoreEpoch: n.dir.id.StoreEpoch,
		CA: authority.CertificatePEM(), GossipKeys: make([][]byte, 1),
	}}
	if record.CAKey, err = seal.Seal(cluster.SealedCA, caKey); err != nil {
		return err
	}
	if record.GossipKeys[0], err = seal.Seal(cluster.SealedGossip, gossipKey); err != nil {
		return err
	}
	if record.JoinSecret, err = n.sealedJoinSecret(trust.FixedKeyring(*seal, nil)); err != nil {
		return err
	}
	raw, err := json.Marshal(record)
	if err != nil {
		return err
	}
	if err := WriteFile(n.dir.Trust(foundingName), raw, 0o600); err != nil {
		return err
	}
	return n.issueCredentials(authority, &record.Cluster, key, gossipKey)
}

// sealedJoinSecret returns the join secret of the settings as a cluster stores it, or nil if there is none.
func (n *Node) sealedJoinSecret(seal *trust.Keyring) (*registry.JoinSecret, error) {
	if n.o.JoinSecretFile == "" {
		return nil, nil
	}
	if _, err := n.secretOf("join-secret-file", n.o.JoinSecretFile); err != nil {
		return nil, err
	}
	s, err := readJoinSecret(n.o.JoinSecretFile, n.dir.id.StackID)
	if err != nil {
		return nil, err
	}
	sealed, err := cluster.SealSecret(seal, *s, tenancy.By{Principal: "node/" + n.dir.id.StackID, CorrelationID: id.New(id.Correlation)})
	return &sealed, err
}

// issueCredentials signs the node's certificate with the CA of the cluster's record, and saves it with the files that belong to it.
func (n *Node) issueCredentials(ca *trust.Authority, record *registry.Cluster, key *ecdsa.PrivateKey, gossipKeys ...[]byte) error {
	who := trust.ID{TrustDomain: ca.TrustDomain(), Role: trust.Node, Name: n.dir.id.StackID}
	cert, err := ca.Sign(trust.Request{ID: who, Public: key.Public(), Hosts: n.hosts(), Life: n.o.CertificateLife}, time.Now())
	if err != nil {
		return err
	}
	return n.writeCredentials(append(cert, record.Endorsements()...), record.Bundle(), gossipKeys)
}

func (n *Node) firstGossipKey() ([]byte, error) {
	if n.o.GossipKeyFile == "" {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // crypto/rand never fails
		return key, nil
	}
	raw, err := n.readSecret("gossip-key-file", n.o.GossipKeyFile)
	if err != nil {
		return nil, err
	}
	return decodeKey("gossip-key-file", raw)
}

// sealKey returns the configured seal key, or else the one in the data directory, or nil if there is none.
func (n *Node) sealKey() (*trust.SealKey, error) {
	setting, raw, err := "seal-key-file", []byte(nil), error(nil)
	switch {
	case n.o.SealKeyFile != "":
		if raw, err = n.readSecret(setting, n.o.SealKeyFile); err != nil {
			return nil, err
		}
	case n.o.SealKeyCommand != "":
		setting = "seal-key-command"
		if raw, err = n.readSecret(setting, "command:"+n.o.SealKeyCommand); err != nil {
			return nil, err
		}
	default:
		raw, err = os.ReadFile(n.dir.Trust(sealName))
		if errors.Is(err, os.ErrNotExist) {
			return nil, nil
		}
	}
	if err != nil {
		return nil, &FieldError{setting, err.Error(), ""}
	}
	key, err := decodeKey(setting, raw)
	if err != nil {
		return nil, err
	}
	seal, err := trust.ParseSealKey(key)
	return &seal, err
}

func decodeKey(setting string, raw []byte) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(textfile.Trim(raw))
	if err != nil || len(key) != trust.SealKeySize {
		return nil, &FieldError{setting, "must provide a base64-encoded 32-byte key", "generate a key: head -c 32 /dev/urandom | base64"}
	}
	return key, nil
}

func (n *Node) writeKeys(name string, keys ...[]byte) error {
	var b strings.Builder
	for _, k := range keys {
		b.WriteString(base64.StdEncoding.EncodeToString(k) + "\n")
	}
	return WriteFile(n.dir.Trust(name), []byte(b.String()), 0o600)
}

// writeCredentials saves the certificate and the files that belong to it.
func (n *Node) writeCredentials(cert, ca []byte, gossipKeys [][]byte) error {
	if err := n.writeKeys(gossipName, gossipKeys...); err != nil {
		return err
	}
	if err := WriteFile(n.dir.Trust(caName), ca, 0o644); err != nil {
		return err
	}
	return WriteFile(n.dir.Trust(nodeCertName), cert, 0o644)
}

// hosts returns the host names for the node's certificate: those that others dial it by.
func (n *Node) hosts() []string {
	var out []string
	for _, addr := range []string{n.o.ClusterAdvertise, n.o.FederationAdvertise, n.o.APIAdvertise} {
		host, _, err := net.SplitHostPort(addr)
		if err == nil && host != "" && !slices.Contains(out, host) {
			out = append(out, host)
		}
	}
	return out
}
