package node

import (
	"context"
	"net/http"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/unixsocket"
	"github.com/nexixai/agentos/tenancy"
)

// SocketName is the name of the socket in a data directory, at which its owner reaches the running node without a key or a certificate.
const SocketName = "admin.sock"

// serveSocket answers at the socket in the data directory. A file system without sockets doesn't stop the node, which works without.
func (n *Node) serveSocket(ctx context.Context, h http.Handler) {
	if n.serveAgain("socket", h) {
		return
	}
	name := filepath.Join(n.dir.path, SocketName)
	ln, err := unixsocket.Listen(ctx, name)
	if err != nil {
		n.log.Warn("the socket in the data directory can't be opened, so a lost administrator's key can't be recovered at this node", zap.String("file", name), zap.Error(err))
		return
	}
	n.serveOn("socket", n.w.descriptors.inbound.Listener(ln), h)
}

// recoverAdmin issues a platform administrator's key to the owner of the data directory.
func (n *Node) recoverAdmin(ctx context.Context, correlationID string, revokeOthers bool) (*tenancy.Recovered, uint64, error) {
	home := SampleTenants()[0]
	if n.o.Mode == Prod {
		home = platformTenant()
	}
	by := tenancy.By{Principal: "operator/" + n.dir.id.StackID, CorrelationID: correlationID}
	r, index, err := n.w.directory.Recover(ctx, by, home, PlatformAdminID, revokeOthers)
	if err == nil {
		n.log.Warn("emergency: a platform administrator's key was issued at the socket in the data directory", zap.String("key_id", r.Key.ID), zap.Int("revoked", len(r.Revoked)))
	}
	return r, index, err
}

// platformTenant returns the home tenant of the platform administrators in prod.
func platformTenant() tenancy.TenantCreate {
	home := tenancy.TenantCreate{ID: PlatformTenantID}
	home.Name, home.PlanTier = tenancy.Some("Platform"), tenancy.Some("standard")
	return home
}
