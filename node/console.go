package node

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tenancy/ownership"
	"github.com/nexixai/agentos/tenancy/session"
	"github.com/nexixai/agentos/web/console"
)

// consoles adds the console to the handlers of the API and of the admin listener. On each it makes the calls that are served there; on the
// admin listener, those of the API beside them, since an operator wants to see runs too.
func (n *Node) consoles(s *api.Server) (public, admin http.Handler, err error) {
	sessions := session.Sessions{Store: n.w.store, Commands: n.w.commands.session}
	o := console.Options{
		API: s.Handler(), ClusterID: n.dir.id.ClusterID, Organization: n.o.Organization, Operators: n.o.Mode != Prod,
		AwaitCurrent: s.AwaitCurrent,
		ReserveBody:  s.ReserveBody,
		AdminURL:     n.adminConsoleBase(),
		Banner:       n.drill().Notice(),
		VerifyAudit:  n.verifyAudit,
		Reader:       n.reader,
		Issuers:      n.w.issuers,
		Sessions:     sessions,
		SignOuts:     sessions,
		SealKeyFlags: n.sealKeyFlags(),
		CellFormats:  n.o.CellFormats,
		Logger:       n.log.Named("console"),
	}
	o.Seal = trust.NewSealKey() // without the cluster's key, sessions count on this node only, until it stops
	if ring := n.cluster.credentials.seal; ring != nil {
		o.Seal = ring.ActiveOnly()
	}
	onAPI, err := console.New(o)
	if err != nil {
		return nil, nil, err
	}
	o.Operators = true
	o.Issuers = adminIssuers{n.w.issuers}
	o.API = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/admin/") {
			s.AdminHandler().ServeHTTP(w, r)
			return
		}
		s.Handler().ServeHTTP(w, r)
	})
	onAdmin, err := console.New(o)
	if err != nil {
		return nil, nil, err
	}
	n.down.close("console", func() { onAPI.Close(); onAdmin.Close() })
	return onAPI.Beside(s.Handler()), onAdmin.Beside(s.AdminHandler()), nil
}

// adminIssuers are the issuers of the admin listener's console, which has its own return address.
type adminIssuers struct{ *oidc.Issuers }

// Consoles implements console.Issuers.
func (i adminIssuers) Consoles() map[string]string { return i.AdminConsoles() }

// adminConsoleBase returns the URL at which a browser on this machine reaches the admin listener.
func (n *Node) adminConsoleBase() string {
	host, port, _ := net.SplitHostPort(n.o.AdminListen) // Validate has checked it
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}

	if n.o.APITLSCertFile == "" {
		return "http://" + net.JoinHostPort(host, port)
	}
	return "https://" + net.JoinHostPort(host, port)
}

// sealKeyFlags returns the arguments with which a command reads the seal key as this node does. It doesn't
// disclose a command, which may contain a secret.
func (n *Node) sealKeyFlags() []string {
	if n.o.SealKeyFile == "" && n.o.SealKeyCommand != "" {
		return []string{"--seal-key-command", "COMMAND"}
	}

	file := cmp.Or(n.o.SealKeyFile, n.dir.Trust(sealName))
	if absolute, err := filepath.Abs(file); err == nil {
		file = absolute
	}
	return []string{"--seal-key-file", file}
}

// reader returns whose a key is. Nothing is known of one that isn't valid.
func (n *Node) reader(ctx context.Context, key string) (r console.Reader, known bool) {
	auth, err := n.w.directory.Authenticate(ctx, key, tenancy.Source{})
	if err != nil {
		return r, false
	}
	r.PrincipalID, r.Name = auth.Principal.ID, auth.Principal.DisplayName
	for _, s := range auth.Scopes {
		r.Scopes = append(r.Scopes, string(s))
	}
	for _, role := range auth.Roles {
		r.Roles = append(r.Roles, string(role))
	}

	r.CanOpen = func(ctx context.Context, section, objectID string) bool {
		return n.canOpen(ctx, auth, section, objectID)
	}
	r.ForeignConversation = func(conversationID string) bool {
		return auth.Owner() == "" && query.IsForeignConversation(auth, conversationID) // a member sees only its own
	}
	return r, true
}

// canOpen implements console.Reader.CanOpen. It looks only in the reader's tenant. A stale read is
// enough, because the page has read the ID from the same replica. If the read fails, the link stays.
func (n *Node) canOpen(ctx context.Context, auth *tenancy.Auth, section, objectID string) bool {
	if !id.Valid(objectID) {
		return false
	}

	var owners ownership.Owners = n.w.runs.Query
	if section == "files" {
		owners = n.w.files
	}

	owner, err := owners.Owner(ctx, storage.Read{Consistency: storage.Stale}, auth.TenantID, objectID)
	if err != nil {
		return !fault.Is(err, fault.NotFound)
	}
	return ownership.Sees(auth, owner)
}

// verifyAudit verifies the records of an audit chain up to its head.
func (n *Node) verifyAudit(records io.Reader, head json.RawMessage) (checked int, deleted uint64, err error) {
	var end *audit.Head
	if err := json.Unmarshal(head, &end); err != nil {
		return 0, 0, err
	}
	v, err := audit.Verify(audit.Lines(records), end, trust.CheckSignature(n.caFingerprints()...))
	if v.Cut != nil {
		deleted = v.Cut.Sequence
	}
	return v.Records, deleted, err
}

// caFingerprints returns the fingerprints of this organisation's CAs, the present one first.
func (n *Node) caFingerprints() []string {
	c := n.cluster.members.Load().Cluster()
	if c.ID == "" { // a new cluster, which has one
		return []string{n.cluster.credentials.tls.Authority()}
	}
	return c.CAFingerprints()
}

// signer signs for this node what the audit log says of itself.
type signer struct {
	*trust.Credentials
	n *Node
}

var _ audit.Signer = signer{}

// Sign implements audit.Signer.
func (s signer) Sign(statement []byte) (json.RawMessage, error) {
	signature, err := s.Credentials.Sign(statement)
	if err != nil {
		return nil, err
	}
	return json.Marshal(signature)
}

// Authorities implements audit.Signer.
func (s signer) Authorities() []string { return s.n.caFingerprints() }
