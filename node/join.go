package node

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
)

// joinRequest returns what the node sends to members, and the join secret, which is nil if the request contains a token.
func (n *Node) joinRequest() (r cluster.JoinRequest, secret *trust.JoinSecret, err error) {
	if len(n.o.Join) == 0 {
		return r, nil, &FieldError{"join", fmt.Sprintf("the node in %s has not finished joining a cluster",
			n.dir.Path), "restart with --join and either --join-secret-file or --join-token-file"}
	}
	r = cluster.JoinRequest{Hosts: n.hosts(), Member: n.memberRow(n.cluster.transport.Addr())}
	if n.o.JoinSecretFile != "" {
		if _, err := n.secretOf("join-secret-file", n.o.JoinSecretFile); err != nil {
			return r, nil, err
		}
		secret, err = readJoinSecret(n.o.JoinSecretFile, n.dir.id.StackID)
	} else {
		r.Token, err = n.joinToken()
	}
	return r, secret, err
}

// readJoinSecret reads a join secret, and checks that it names the node.
func readJoinSecret(name, stackID string) (*trust.JoinSecret, error) {
	text, err := secret.ReadKey(name)
	if err != nil {
		return nil, &FieldError{"join-secret-file", err.Error(), ""}
	}
	s, err := trust.ParseJoinSecret(text)
	if err != nil {
		return nil, &FieldError{"join-secret-file", name + " contains no valid join secret", "create a secret: agentos cluster secret create"}
	}
	if !s.Admits(stackID) {
		return nil, &FieldError{"stack-id", fmt.Sprintf("%q must be one of the nodes listed in the join secret (%s)",
			stackID, strings.Join(s.Nodes, ", ")), "use a listed name, or a join secret that includes this node"}
	}
	return &s, nil
}

func (n *Node) joinToken() (string, error) {
	if n.o.JoinTokenFile == "" {
		if n.o.JoinToken == "" {
			return "", &FieldError{"join-token", "is required to join a cluster unless --join-secret-file is set", "on a member, run agentos " +
				"cluster token create or agentos cluster secret create"}
		}
		return n.o.JoinToken, nil
	}
	if _, err := n.secretOf("join-token-file", n.o.JoinTokenFile); err != nil {
		return "", err
	}
	token, err := secret.ReadKey(n.o.JoinTokenFile)
	if err != nil {
		return "", &FieldError{"join-token-file", err.Error(), ""}
	}
	return token, nil
}

// saveAdmission saves a member's answer. The certificate is written last: it marks the files as complete.
func (n *Node) saveAdmission(a *cluster.JoinResponse) error {
	ca, err := trust.BundleFingerprint([]byte(a.CABundle))
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	n.dir.id.ClusterID = a.ClusterID
	n.dir.id.SetDrill(a.Drill)
	n.dir.id.Organization, n.dir.id.TrustDomain = a.Organization, a.TrustDomain
	if err := n.dir.adopt(&n.o); err != nil {
		return err
	}
	if err := n.dir.save(); err != nil {
		return err
	}
	if len(a.SealKey) == trust.SealKeySize && n.o.SealKeyFile == "" && n.o.SealKeyCommand == "" {
		if err := n.writeKeys(sealName, a.SealKey); err != nil {
			return err
		}
	}
	n.log.Info("joined", zap.String("cluster_id", a.ClusterID), zap.Strings("servers", a.Servers), zap.String("ca_fingerprint", ca))
	return n.writeCredentials([]byte(a.Certificate), []byte(a.CABundle), a.GossipKeys)
}

// memberRow returns this node's entry in the member list; clusterAddr is where other members reach its cluster listener.
func (n *Node) memberRow(clusterAddr string) registry.Member {
	scheme := "http"
	if n.o.APITLSCertFile != "" {
		scheme = "https"
	}
	return registry.Member{
		StackID: n.dir.id.StackID, ServerID: n.dir.id.ServerID, State: registry.Active, Region: n.o.Region, Version: n.o.Build.Version,
		GitSHA: n.o.Build.GitSHA, BuiltAt: n.o.Build.Timestamp,
		StoreVersion: n.o.StoreVersion, ClusterAddr: clusterAddr, APIURL: scheme + "://" + n.o.APIAdvertise, FederationURL: n.o.federationURL(),
	}
}
