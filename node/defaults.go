package node

import (
	"cmp"
	"net"
	"strings"
	"time"

	"github.com/nexixai/agentos/peer/registry"
)

// withDefaults fills in the settings that were left out.
func (o Options) withDefaults() Options {
	for _, s := range table {
		if s.Default != "" && s.isZero(&o) {
			if err := s.set(&o, s.Default); err != nil {
				panic("node: default of " + s.Name + ": " + err.Error()) // a bug in the table; a test sets every default
			}
		}
	}
	if o.TrustDomain == "" && o.Organization != "" {
		o.TrustDomain = defaultTrustDomain(o.Organization)
	}
	o.StoreVersion = cmp.Or(o.StoreVersion, registry.StoreVersion)
	if o.SessionTTL == 0 {
		o.SessionTTL = map[bool]time.Duration{true: 3 * time.Second, false: 10 * time.Second}[o.Timing == "fast"]
	}
	for _, a := range []struct{ listen, advertise *string }{
		{&o.APIListen, &o.APIAdvertise},
		{&o.FederationListen, &o.FederationAdvertise},
		{&o.ClusterListen, &o.ClusterAdvertise},
		{&o.GossipListen, &o.GossipAdvertise},
	} {
		if *a.advertise == "" {
			*a.advertise = dialable(*a.listen)
		}
	}
	return o
}

func defaultTrustDomain(organization string) string {
	return strings.ToLower(organization) + ".agentos.internal"
}

// dialable turns a listen address into one that others can dial: an unspecified host becomes the machine's own address.
func dialable(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		return listen
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort(ownAddress(), port)
	}
	return listen
}

// settled returns o without the settings of a first start, if the data directory's node belongs to a cluster: they have no effect
// there, so they can't be wrong either.
func (o Options) settled() Options {
	if dir := o.withDefaults().DataDir; HoldsNode(dir) && !AwaitsJoin(dir) {
		o.Init, o.Join, o.JoinToken, o.JoinTokenFile, o.JoinSecretFile = false, nil, "", "", ""
	}
	return o
}

// explicit returns v, or "" if v is the setting's default.
func explicit(v, setting string) string {
	if s, ok := Lookup(setting); ok && v == s.Default {
		return ""
	}
	return v
}
