package link

import (
	"bytes"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/zaplog"
	"github.com/nexixai/agentos/peer/listener"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/tunnel"
	"github.com/nexixai/agentos/tenancy"
)

// auditInterval is the interval at which refusals of the same caller for the same reason are audited again.
const auditInterval = time.Hour

// ListenerOptions configure the federation listener. Listener, Credentials, Bundles and KnownBundles are required.
type ListenerOptions struct {
	// Listener is the port, already bound.
	Listener    net.Listener
	Credentials *trust.Credentials
	// Bundles returns the CA of a trust domain with an active peering, or an error that says why there is none.
	Bundles trust.Bundles
	// KnownBundles is like Bundles, but answers from memory. It must know what Bundles has returned.
	KnownBundles trust.Bundles
	// Denials records refused callers in the audit log; nil means that they are only logged.
	Denials interface{ Refused(tenancy.AuditRecord) }
	Logger  *zap.Logger
}

// Listen returns the federation listener. It yields authenticated nodes of other organisations, and callers without a
// certificate. The reason for a refusal is only logged and audited on this side; the other side learns only that its certificate is
// bad.
//
// Call Recheck after every change of the peerings. It closes the connections whose certificates can't be verified against the
// current bundles: their peering is no longer active, or was revoked and created anew with another CA before this node learned of
// either.
func Listen(o ListenerOptions) *listener.Listener {
	conf := o.Credentials.FederationServer(o.Bundles)
	conf.NextProtos = append([]string{tunnel.Protocol}, conf.NextProtos...)
	lo := listener.Options{
		Listener: o.Listener, Name: "federation listener", TLS: conf, Protocols: []string{tunnel.Protocol}, Logger: o.Logger,
		Pinned: []string{tunnel.Protocol},
		Check:  func(c *listener.Caller) error { return check(c, o.KnownBundles) },
	}
	if o.Denials != nil {
		recorded := zaplog.NewLimiter(auditInterval) // a suspended peer keeps trying
		lo.Refused = func(host string, why error) {
			f, identified := errors.AsType[*fault.Error](why)
			if !identified { // no TLS, or an aborted handshake: nobody tried to authenticate
				return
			}
			left, tell := recorded.Allow(host + " " + f.Message)
			if !tell {
				return
			}
			o.Denials.Refused(tenancy.AuditRecord{
				Principal: "anonymous", Action: "federation.connect", Resource: "federation", Outcome: string(f.Code),
				Details: map[string]any{"source": host, "reason": f.Message, "left_out": left, "protocol": "TLS", "address": o.Listener.Addr().String()},
			})
		}
	}
	return listener.New(lo)
}

// check verifies a caller's certificate against the CA that its organisation has now.
func check(c *listener.Caller, bundles trust.Bundles) error {
	if c.Certificate == nil {
		return nil
	}
	who, err := trust.IDOf(c.Certificate)
	if err != nil {
		return err
	}
	bundle, err := bundles(who.TrustDomain)
	if err != nil {
		return err
	}
	// Verifying takes much longer than comparing, and most changes concern none of the connections.
	if bytes.Equal(bundle, c.CA) && time.Now().Before(c.Certificate.NotAfter) {
		return nil
	}
	_, err = trust.VerifyPeer(c.Certificates, func(string) ([]byte, error) { return bundle, nil }, time.Now())
	if err == nil {
		c.CA = bundle
	}
	return err
}
