package node

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// rekey takes a new seal key from the owner of the node's socket. It first reads the node's own seal key
// and API certificate again, which the caller may just have changed.
func (n *Node) rekey(ctx context.Context, correlationID string, r cluster.RekeyRequest) (*cluster.RekeyResponse, error) {
	n.expireCertificateCheck()
	configured := n.reloadSealKey()

	response, err := n.cluster.membership.Rekey(ctx, correlationID, n.generatedAPIIssuer(), r)
	if err != nil {
		return nil, err
	}

	response.Loaded = response.Fingerprint == configured
	return response, nil
}

// sealKeys returns the cluster's list of seal keys, as far as this node's copy of the store has it.
func (n *Node) sealKeys() trust.KeyList {
	if members := n.cluster.members.Load(); members != nil {
		return members.Cluster().SealKeys
	}
	return nil
}

// keyring returns the ring of a key, or nil without a key.
func (n *Node) keyring(key *trust.SealKey) *trust.Keyring {
	if key == nil {
		return nil
	}
	return trust.NewKeyring(*key, n.sealKeys)
}

// rekeyStatus says how far this node has prepared for the latest seal key.
func (n *Node) rekeyStatus() cluster.RekeyStatus {
	c := &n.cluster
	keys := n.sealKeys()
	generation := keys.Latest()
	if len(keys) == 0 || c.credentials.seal == nil || !c.credentials.seal.Holds(generation) {
		return cluster.RekeyStatus{}
	}

	usesOwnList := c.current.Load() == nil
	knowsNextKeys := usesOwnList && registry.AllPrepared(c.members.Load().Members(), generation)
	return cluster.RekeyStatus{Generation: generation, KnowsNextKeys: knowsNextKeys}
}

// nextKeyPrefix is followed by a generation of the seal key. Each generation gets a node key of its own,
// because the key of an abandoned replacement may have leaked since.
const nextKeyPrefix = nodeKeyName + "."

func nextKeyName(generation int) string { return fmt.Sprint(nextKeyPrefix, generation) }

// syncNodeKey replaces the node's private key together with the seal key. The node records its next key
// before the switch, and uses that key afterwards.
func (n *Node) syncNodeKey(ctx context.Context) error {
	own, _ := n.cluster.members.Load().Member(n.dir.id.StackID)
	if own.HasExposedKey(n.sealKeys()) {
		return n.adoptNextKey(ctx, own)
	}

	pending, isPending := n.sealKeys().Pending()
	if !isPending || n.rekeyStatus().Generation != pending.Generation {
		return nil
	}

	_, _, err := n.recordNextKey(ctx, own, pending.Generation)
	return err
}

// recordNextKey saves the next key unless its file exists, and puts the key into the node's row.
// wasRecorded says that the row had the key before.
func (n *Node) recordNextKey(
	ctx context.Context, own registry.Member, generation int,
) (key *ecdsa.PrivateKey, wasRecorded bool, err error) {
	key, err = n.privateKey(nextKeyName(generation))
	if err != nil {
		return nil, false, err
	}
	hash, err := cluster.KeyHash(&key.PublicKey)
	if err != nil {
		return nil, false, err
	}

	if own.NextGeneration == generation && own.NextPublicKey == hash {
		return key, true, nil
	}
	return key, false, n.changeNodeKey(ctx, n.w.commands.members.PrepareNodeKey, hash, generation)
}

func (n *Node) changeNodeKey(
	ctx context.Context, command storage.Call[registry.NodeKeyChange, registry.Member], hash string, generation int,
) error {
	who := n.dir.id
	by := tenancy.By{Principal: "node/" + who.StackID, CorrelationID: id.New(id.Correlation)}
	args := registry.NodeKeyChange{StackID: who.StackID, ServerID: who.ServerID, PublicKey: hash, Generation: generation, By: by}

	_, _, err := command.Do(ctx, n.w.store, "", args)
	return err
}

// adoptNextKey switches to the node's next key, and then drops the old key from the node's row.
func (n *Node) adoptNextKey(ctx context.Context, own registry.Member) error {
	saved, err := n.nodeKey()
	if err != nil {
		return err
	}
	savedHash, err := cluster.KeyHash(&saved.PublicKey)
	if err != nil {
		return err
	}

	if savedHash != own.NextPublicKey {
		key, wasRecorded, err := n.recordNextKey(ctx, own, own.NextGeneration)
		if err != nil || !wasRecorded { // the changed row wakes the node again
			return err
		}
		if err := n.installNextKey(ctx, key, nextKeyName(own.NextGeneration)); err != nil {
			return err
		}
	}

	for _, abandoned := range n.nextKeyFiles() {
		if err := os.Remove(abandoned); err != nil {
			return err
		}
	}
	return n.changeNodeKey(ctx, n.w.commands.members.AdoptNodeKey, own.NextPublicKey, own.NextGeneration)
}

// installNextKey uses the key in the file name as the node's own. The key's file is renamed last, and
// finishKeyChange does that after a crash.
func (n *Node) installNextKey(ctx context.Context, key *ecdsa.PrivateKey, name string) error {
	cert, err := n.cluster.membership.Renew(ctx, &key.PublicKey, n.hosts())
	if err != nil {
		return fmt.Errorf("certificate: %v", err) // not wrapped, as in syncCertificate
	}

	record := n.cluster.members.Load().Cluster()
	if err := n.installCertificateFor(name, cert, record.Bundle()); err != nil {
		return err
	}

	n.cluster.credentials.key = key
	if err := durable.Rename(n.dir.Trust(name), n.dir.Trust(nodeKeyName)); err != nil {
		return err
	}

	n.log.Info("node private key replaced", zap.String("file", n.dir.Trust(nodeKeyName)))
	return nil
}

// finishKeyChange renames a next key that the saved certificate is for.
func (n *Node) finishKeyChange() error {
	for _, next := range n.nextKeyFiles() {
		_, err := tls.LoadX509KeyPair(n.dir.Trust(nodeCertName), next)
		if err == nil {
			return durable.Rename(next, n.dir.Trust(nodeKeyName))
		}
		if errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	return nil
}

// nextKeyFiles returns the paths of the next keys in the trust folder.
func (n *Node) nextKeyFiles() (paths []string) {
	entries, _ := os.ReadDir(n.dir.Trust("")) // reading the credentials reports an unreadable folder
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), nextKeyPrefix) {
			paths = append(paths, n.dir.Trust(entry.Name()))
		}
	}
	return paths
}
