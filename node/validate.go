package node

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/netscope"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage/feature"
)

// Validate returns the errors of all invalid settings, joined; each is a *FieldError. It doesn't open files: Start
// reports those that can't be read.
func (o Options) Validate() error {
	o = o.withDefaults()
	var faults []error
	for _, s := range table {
		faults = append(faults, s.validate(&o))
	}
	for name, v := range map[string]string{"stack-id": o.StackID, "organization": o.Organization, "region": o.Region, "trust-domain": o.TrustDomain} {
		if v != "" && !id.Valid(v) {
			faults = append(faults, refuse(name, "%q must be 1 to %d letters, digits, '.', '_' or '-'", v, id.MaxLen))
		}
	}
	faults = append(faults, o.validateTrustDomain(), o.validateAddresses(), o.validateURLs(), o.validateCombinations())
	faults = append(faults, o.validateExtensions(), o.validateMemoryLimit())
	if _, err := o.trustedProxies(); err != nil {
		faults = append(faults, err)
	}
	if _, err := o.toolNetworks(); err != nil {
		faults = append(faults, err)
	}
	if _, err := o.federationProxy(); err != nil {
		faults = append(faults, err)
	}
	if o.StoreVersion < feature.Floor {
		faults = append(faults, refuse("store-version", "must be at least %d", feature.Floor))
	}
	if o.Mode == Prod {
		faults = append(faults, o.validateProd())
	}
	return errors.Join(faults...)
}

// validateMemoryLimit refuses a limit with which no node can work. That is usually a number without its unit.
func (o Options) validateMemoryLimit() error {
	const least Bytes = 32 << 20
	if o.MemoryLimit <= 0 || o.MemoryLimit >= least {
		return nil
	}

	example := int64(2048)
	if number := int64(o.MemoryLimit); number >= 32 && number < 1<<20 {
		example = number
	}
	return refuse("memory-limit", "%d bytes are too few: must be 0 or at least %v, with a unit as in %dMiB",
		int64(o.MemoryLimit), least, example)
}

// validateTrustDomain returns an error if no certificate can contain the trust domain.
func (o Options) validateTrustDomain() error {
	switch {
	case !id.Valid(o.TrustDomain) || trust.ValidTrustDomain(o.TrustDomain): // an invalid id is reported as such
		return nil
	case o.TrustDomain != strings.ToLower(o.TrustDomain):
		return refuse("trust-domain", "%q must be in lower case (SPIFFE ID standard, section 2.1)", o.TrustDomain)
	case o.TrustDomain == defaultTrustDomain(o.Organization):
		return &FieldError{
			"organization", fmt.Sprintf("%q results in the invalid trust domain %q", o.Organization, o.TrustDomain),
			"remove trailing and consecutive dots, or set --trust-domain",
		}
	}
	return &FieldError{
		"trust-domain", fmt.Sprintf("%q is not a valid trust domain", o.TrustDomain), "use lower-case names separated by " +
			"single dots, such as acme.example",
	}
}

func (o Options) validateAddresses() error {
	var faults []error
	bad := make(map[string]bool)
	check := func(name, addr string) {
		if err := checkAddress(name, addr); addr != "" && !bad[addr] && err != nil {
			bad[addr] = true // an advertised address is often the listen address, and shouldn't be reported again
			faults = append(faults, err)
		}
	}
	check("admin-listen", o.AdminListen)
	check("metrics-listen", o.MetricsListen)
	check("federation-web-listen", o.FederationWebListen)
	if o.dialsOut() {
		o.FederationAdvertise = trust.TunnelAddress
	}
	for _, a := range []struct{ name, listen, advertise string }{
		{"api", o.APIListen, o.APIAdvertise},
		{"federation", o.FederationListen, o.FederationAdvertise},
		{"cluster", o.ClusterListen, o.ClusterAdvertise},
		{"gossip", o.GossipListen, o.GossipAdvertise},
	} {
		check(a.name+"-listen", a.listen)
		check(a.name+"-advertise", a.advertise)
		host, _, err := net.SplitHostPort(a.advertise)
		if ip := net.ParseIP(host); err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
			faults = append(faults, refuse(a.name+"-advertise",
				"%q is not reachable from other machines; specify a routable address of this node", a.advertise))
		}
	}
	for _, addr := range o.Join {
		check("join", addr)
	}
	for name, addr := range map[string]string{"api-listen": o.APIListen, "admin-listen": o.AdminListen} {
		if o.APITLSCertFile == "" && o.Mode != Prod && !bad[addr] && !loopback(addr) {
			faults = append(faults, &FieldError{
				name, fmt.Sprintf("non-loopback address %q requires TLS to protect API keys", addr),
				"set --api-tls-cert-file and --api-tls-key-file, or listen on 127.0.0.1",
			})
		}
	}
	return errors.Join(faults...)
}

// checkAddress returns an error if addr is not HOST:PORT.
func checkAddress(name, addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err == nil && port != "" {
		if _, err := net.LookupPort("tcp", port); err != nil {
			return refuse(name, "invalid port %q", port)
		}
		return nil
	}
	if last := strings.LastIndex(addr, ":"); last > 0 {
		if ip, err := netip.ParseAddr(addr[:last]); err == nil && ip.Is6() {
			return &FieldError{name, fmt.Sprintf("IPv6 address %q must be in brackets",
				addr), "write " + net.JoinHostPort(ip.String(), addr[last+1:])}
		}
	}
	if ip, err := netip.ParseAddr(strings.Trim(addr, "[]")); err == nil {
		return &FieldError{name, fmt.Sprintf("%q must include a port", addr), "write " + net.JoinHostPort(ip.String(), "PORT")}
	}
	return refuse(name, "%q must have the form HOST:PORT", addr)
}

// loopback reports whether addr is reachable from this machine only.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && netscope.IsLoopback(host)
}

func (o Options) validateURLs() error {
	var faults []error
	for name, raw := range map[string]string{"openai-base-url": o.OpenAIBaseURL, "otlp-endpoint": o.OTLPEndpoint} {
		if raw == "" {
			continue
		}
		if u, err := url.Parse(raw); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			faults = append(faults, refuse(name, "%q must be an http or https URL", raw))
		} else if u.User != nil {
			faults = append(faults, refuse(name, "the URL must not contain a user name or password; store secrets in files"))
		}
	}
	for _, origin := range o.APIAllowOrigins {
		u, err := url.Parse(origin)
		if origin != "*" && (err != nil || u.Host == "" || origin != u.Scheme+"://"+u.Host) {
			faults = append(faults, refuse("api-allow-origins", "invalid origin %q: must be SCHEME://HOST, SCHEME://HOST:PORT or *",
				origin))
		}
	}
	return errors.Join(faults...)
}

// toolNetworks returns the networks that tools may reach beside public addresses.
func (o Options) toolNetworks() ([]safehttp.Network, error) {
	if len(o.ToolNetworks) == 1 && o.ToolNetworks[0] == "none" {
		return nil, nil
	}
	all := make([]safehttp.Network, 0, len(o.ToolNetworks))
	var faults []error
	for _, text := range o.ToolNetworks {
		n, err := safehttp.ParseNetwork(text)
		if err != nil {
			faults = append(faults, refuse("tool-networks", "%v", err))
		}
		all = append(all, n)
	}
	return all, errors.Join(faults...)
}

// validateCombinations checks the settings that need or exclude each other.
func (o Options) validateCombinations() error {
	var faults []error
	given := func(name string) bool {
		s, _ := Lookup(name)
		return !s.isZero(&o)
	}
	for _, p := range [][2]string{
		{"api-tls-cert-file", "api-tls-key-file"},
		{"api-tls-key-file", "api-tls-cert-file"},
		{"ca-key-file", "ca-cert-file"},
		{"openai-key-file", "openai-base-url"},
		{"otlp-headers-file", "otlp-endpoint"},
		{"postgres-content", "postgres-url-file"},
	} {
		if given(p[0]) && !given(p[1]) {
			faults = append(faults, refuse(p[1], "is required when --%s is set", p[0]))
		}
	}
	for _, p := range [][2]string{
		{"init", "join"}, {"seal-key-file", "seal-key-command"}, {"join-token", "join-token-file"}, {"join-token", "join-secret-file"}, {"join-token-file", "join-secret-file"},
	} {
		if given(p[0]) && given(p[1]) {
			faults = append(faults, refuse(p[1], "can't be used with --%s", p[0]))
		}
	}
	return errors.Join(faults...)
}

// validateProd checks what prod requires and the other modes don't.
func (o Options) validateProd() error {
	var faults []error
	need := func(name, v, why string) {
		if v == "" {
			faults = append(faults, &FieldError{name, "is required in mode prod", why})
		}
	}
	need("api-tls-cert-file", o.APITLSCertFile, "the API must use TLS in production")
	need("api-tls-key-file", o.APITLSKeyFile, "the API must use TLS in production")
	need("gossip-key-file", o.GossipKeyFile, "gossip must be encrypted in production (32-byte key, base64)")
	if o.SealKeyFile == "" && o.SealKeyCommand == "" {
		faults = append(faults, &FieldError{"seal-key-file", "is required in mode prod unless --seal-key-command is set", "the seal key encrypts the CA key in the store"})
	}
	need("organization", explicit(o.Organization, "organization"),
		"the trust domain is derived from this name and can't be changed later")
	if o.JoinToken != "" {
		faults = append(faults, &FieldError{"join-token", "is not allowed in mode prod", "other users can read secrets in " +
			"flags and environment variables; use --join-token-file"})
	}
	return errors.Join(faults...)
}

// validateExtensions checks Providers and ToolKinds. They add to what the node has, and replace nothing.
func (o Options) validateExtensions() error {
	var faults []error
	taken := []string{builtin.Name}
	if o.OpenAIBaseURL != "" {
		taken = append(taken, "openai")
	}
	for i, p := range o.Providers {
		if p == nil {
			faults = append(faults, fmt.Errorf("Options.Providers[%d] must not be nil", i))
			continue
		}
		if !id.Valid(p.Name()) || slices.Contains(taken, p.Name()) {
			faults = append(faults, fmt.Errorf("Options.Providers[%d] must have a valid, unique name", i))
			continue
		}
		taken = append(taken, p.Name())
	}
	taken = []string{tool.KindBuiltin, tool.KindHTTP, tool.KindWorker, tool.KindAgent, tool.KindMCP}
	for name, kind := range o.ToolKinds {
		if kind == nil {
			faults = append(faults, fmt.Errorf("Options.ToolKinds[%q] must not be nil", name))
		} else if !id.Valid(name) || slices.Contains(taken, name) {
			faults = append(faults, fmt.Errorf("Options.ToolKinds[%q] must have a valid, unique name", name))
		}
	}
	return errors.Join(faults...)
}

// providerNames returns the names of the backends that the program has added.
func (o Options) providerNames() (names []string) {
	for _, p := range o.Providers {
		names = append(names, p.Name())
	}
	return names
}

// withToolKinds returns the node's own kinds of tools with those that the program has added.
func (o Options) withToolKinds(own map[string]tool.Kind) map[string]tool.Kind {
	for name, kind := range o.ToolKinds {
		own[name] = kind
	}
	return own
}
