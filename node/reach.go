package node

import (
	"context"
	"crypto/x509"
	"net"
	"os"

	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/tunnel"
	"github.com/nexixai/agentos/tenancy/drill"
)

// dialsOut reports whether other organisations reach this node through tunnels only.
func (o Options) dialsOut() bool { return o.FederationAdvertise == "none" }

// federationURL returns the URL that this node reports for its federation listener.
func (o Options) federationURL() string {
	if o.dialsOut() {
		return "https://" + trust.TunnelAddress
	}
	return "https://" + o.FederationAdvertise
}

// federationProxy returns the proxy for connections to other organisations, or nil.
func (o Options) federationProxy() (carrier.ProxyFunc, error) {
	proxy, err := carrier.ParseProxy(o.FederationProxy, os.Getenv)
	if err != nil {
		return nil, refuse("federation-proxy", "%v", err)
	}
	return proxy, nil
}

// loadCarrier creates the dialer for connections to other organisations.
func (n *Node) loadCarrier() (err error) {
	o := carrier.Options{Dial: n.dialPartner}
	if o.Proxy, err = n.o.federationProxy(); err != nil {
		return err
	}
	if o.Proxy == nil && n.o.FederationProxy == "env" {
		n.log.Warn("connecting to peers without a proxy: --federation-proxy=env requires HTTPS_PROXY to be set")
	}
	if name := n.o.FederationWebCAFile; name != "" {
		certs, err := textfile.Read(name)
		if err != nil {
			return refuse("federation-web-ca-file", "%v", err)
		}
		if o.Roots, err = x509.SystemCertPool(); err != nil {
			o.Roots = x509.NewCertPool()
		}
		if !o.Roots.AppendCertsFromPEM(certs) {
			return refuse("federation-web-ca-file", "%s contains no PEM certificate", name)
		}
	}
	n.federation.carrier = carrier.New(o)
	return nil
}

// newTunnelServer returns the holder of the tunnels that peers open to this node.
func (n *Node) newTunnelServer() *tunnel.Server {
	c := &n.cluster
	return tunnel.NewServer(tunnel.ServerOptions{
		Peerings:  c.peerings,
		ClusterID: n.dir.id.ClusterID,
		Members: func() (others []string) {
			alive := n.heard()
			for _, m := range c.members.Load().Members() {
				if m.State != registry.Removed && m.StackID != n.dir.id.StackID && alive[m.StackID] {
					others = append(others, m.StackID)
				}
			}
			return others
		},
		DialMember: func(ctx context.Context, stackID string) (net.Conn, error) {
			m, _ := c.members.Load().Member(stackID)
			return c.transport.Dial(ctx, m.ClusterAddr, stackID, cluster.Tunnels)
		},
		AdmitInstance: func(ctx context.Context, peeringID, stackID, instanceID string, issuer []byte) error {
			return n.federation.peers.AdmitInstance(ctx, peeringID, stackID, instanceID, issuer)
		},
		Opened: func(peeringID string) { n.federation.peers.RecordCall(peeringID) },
		Logger: n.log.Named("tunnel"),
	})
}

// serveTunnels accepts the tunnels of peers and, if this node only dials out, opens its own. They
// outlast the federation server, whose teardown is pushed next; call drain just before that runs.
func (n *Node) serveTunnels() (drain func()) {
	f := &n.federation
	f.tunnels.ServeTunnels(f.listener.Protocol(tunnel.Protocol))
	f.tunnels.ServeMembers(n.cluster.transport.Listener(cluster.Tunnels))
	if !n.o.dialsOut() {
		return func() {}
	}
	client := tunnel.NewClient(tunnel.ClientOptions{
		Peerings:    n.cluster.peerings,
		Credentials: n.cluster.credentials.tls,
		ClusterID:   n.dir.id.ClusterID,
		InstanceID:  n.instance.id,
		Carrier:     f.carrier,
		Admit:       f.listener.Admit,
		Logger:      n.log.Named("tunnel"),
	})
	n.down.close("own tunnels", client.Close)
	return client.Drain
}

// serveWeb opens the web listener, whose WebSockets lead to the federation listener.
func (n *Node) serveWeb(ctx context.Context) error {
	if n.o.FederationWebListen == "" || !n.drill().Allows(drill.Partners) {
		return nil
	}
	ln, err := n.listen(ctx, "federation-web-listen", n.o.FederationWebListen)
	if err != nil {
		return err
	}
	n.serveOn("federation-web", ln, carrier.Handler(n.federation.listener.Admit))
	return nil
}
