package a2a

import (
	"bytes"
	"cmp"
	"encoding/json"
	"mime"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/truncate"
)

// MaxCard limits an agent card, in bytes.
const MaxCard = 256 << 10

// maxCardValues limits the JSON values of a card.
const maxCardValues = 30_000

// Limits on what is kept of a card, in bytes.
const (
	maxName    = 256
	maxText    = 2 << 10
	maxAddress = 2 << 10
	maxSkill   = 512
	maxSkills  = 32
)

// The supported bindings and versions of the protocol.
const (
	jsonRPC  = "JSONRPC"
	rest     = "HTTP+JSON"
	version1 = "1.0"
	version0 = "0.3"
)

// Card is what is used of an agent card.
type Card struct {
	agent.Card
	// Blocking says that the agent's polls can't be trusted while it works, so that messages must wait.
	Blocking bool
}

// Changes names the members in which the interface or its security differs from that of a pinned
// card. Nothing else matters, because models and buyers read only the pinned card.
func (c *Card) Changes(pinned *agent.Card) (names []string) {
	for _, member := range []struct {
		name string
		same bool
	}{
		{"url", c.URL == pinned.URL},
		{"binding", c.Binding == pinned.Binding},
		{"protocol_version", c.ProtocolVersion == pinned.ProtocolVersion},
		{"tenant", c.Tenant == pinned.Tenant},
		{"security", c.Security == pinned.Security || pinned.Security == ""},
	} {
		if !member.same {
			names = append(names, member.name)
		}
	}
	return names
}

// wireCard has the members of both versions that are needed here. The SDK's type isn't used, because
// it rejects a whole card for a form of securitySchemes that it doesn't know.
type wireCard struct {
	Name, Description, Version string
	DefaultInputModes          []string
	Skills                     []struct {
		Name, Description string
		InputModes        []string
	}
	Capabilities struct {
		Extensions []struct {
			URI      string
			Required bool
		}
	}
	SupportedInterfaces []endpoint
	// These have several forms, and are only compared. Security is that of version 0.3.
	SecuritySchemes, SecurityRequirements, Security any

	// Version 0.3.
	URL, PreferredTransport string
	AdditionalInterfaces    []struct{ URL, Transport string }
}

type endpoint struct{ URL, ProtocolBinding, ProtocolVersion, Tenant string }

// refuseCard returns the error for a card that can't be used.
func refuseCard(reason, format string, args ...any) error {
	return fault.Invalid("tool.config.url", format, args...).With("reason", reason)
}

// DecodeCard decodes a card, verifies it if o has keys, and chooses an interface on an allowed host.
func DecodeCard(raw []byte, o Options) (_ *Card, err error) {
	if len(raw) > MaxCard {
		return nil, refuseCard("card_too_large", "The A2A agent card is larger than 256 KiB.")
	}
	raw = bytes.TrimPrefix(raw, []byte("\uFEFF"))
	if rawjson.CountValues(raw, maxCardValues) > maxCardValues {
		return nil, refuseCard("card_too_large", "The A2A agent card must have at most %d JSON values.", maxCardValues)
	}
	if len(o.Keys) > 0 {
		if raw, err = verify(raw, o.Keys); err != nil {
			return nil, err
		}
	}
	var w wireCard
	if err := json.Unmarshal(raw, &w); err != nil || w.Name == "" {
		return nil, refuseCard("card_invalid", "Invalid A2A agent card: the response must be a JSON object with a name field.")
	}
	for _, extension := range w.Capabilities.Extensions {
		if extension.Required {
			return nil, refuseCard("card_unsupported", "The remote A2A agent requires the unsupported extension %.200q.",
				o.Credentials.Message(extension.URI))
		}
	}
	chosen, err := o.choose(w.endpoints(o.Pinned))
	if err != nil {
		return nil, err
	}
	return w.card(chosen, o.Credentials), nil
}

// card returns what is used of w, without the credentials. The interface stays as it is, because
// messages must go there.
func (w *wireCard) card(chosen *endpoint, credentials *mask.Set) *Card {
	kept := func(text string, limit int) string { return truncate.Text(credentials.Text(text), limit) }
	c := &Card{Blocking: w.isLangGraph()}
	c.Card = agent.Card{
		Name: kept(w.Name, maxName), Description: kept(w.Description, maxText), Version: kept(w.Version, maxName),
		URL: chosen.URL, Binding: chosen.ProtocolBinding, ProtocolVersion: chosen.ProtocolVersion, Tenant: chosen.Tenant,
		Security: digest(string(rawjson.MustMarshal([]any{w.SecuritySchemes, w.SecurityRequirements, w.Security}))),
	}

	modes := slices.Clone(w.DefaultInputModes)
	for _, skill := range w.Skills[:min(len(w.Skills), maxSkills)] {
		c.Skills = append(c.Skills, kept(strings.TrimSuffix(skill.Name+": "+skill.Description, ": "), maxSkill))
		modes = append(modes, skill.InputModes...)
	}

	for i, mode := range modes {
		modes[i] = credentials.Text(mode)
	}
	c.InputModes = mediaTypes(modes)
	return c
}

// maxModes limits Card.InputModes.
const maxModes = 32

// mediaTypes returns the modes that are media types, without their parameters. Older cards also have
// single words, of which "text" means no file.
func mediaTypes(modes []string) (types []string) {
	for _, mode := range modes {
		mode, _, _ = mime.ParseMediaType(mode)
		mode = cmp.Or(map[string]string{"*": "*/*", "file": "*/*", "image": "image/*"}[mode], mode)
		if strings.Contains(mode, "/") && len(mode) <= maxName {
			types = append(types, mode)
		}
	}
	slices.Sort(types)
	types = slices.Compact(types)
	return types[:min(len(types), maxModes)]
}

// endpoints returns the supported interfaces, the best first: the pinned one, those of 1.0, those of 0.3,
// and then other minor versions, which may refuse the node's. pinned may be nil.
func (w *wireCard) endpoints(pinned *agent.Card) (supported []endpoint) {
	all := append(w.SupportedInterfaces, endpoint{w.URL, cmp.Or(w.PreferredTransport, jsonRPC), version0, ""})
	for _, e := range w.AdditionalInterfaces {
		all = append(all, endpoint{e.URL, e.Transport, version0, ""})
	}
	slices.SortStableFunc(all, func(a, b endpoint) int { return a.rank() - b.rank() })

	for _, e := range all {
		major, _, _ := strings.Cut(cmp.Or(e.ProtocolVersion, version1), ".")
		switch e.ProtocolBinding = strings.ToUpper(e.ProtocolBinding); {
		case e.URL == "" || len(e.URL) > maxAddress || len(e.Tenant) > maxName:
		case major == "1" && (e.ProtocolBinding == jsonRPC || e.ProtocolBinding == rest && pathSegment(e.Tenant)):
			e.ProtocolVersion = version1
			supported = append(supported, e)
		case major == "0" && e.ProtocolBinding == jsonRPC:
			e.ProtocolVersion = version0
			supported = append(supported, e)
		}
	}

	if pinned == nil {
		return supported
	}

	former := endpoint{pinned.URL, pinned.Binding, pinned.ProtocolVersion, pinned.Tenant}
	if slices.Contains(supported, former) {
		return slices.Insert(supported, 0, former)
	}
	return supported
}

// rank returns the place of an interface's version in the order of endpoints. A patch number doesn't count.
func (e endpoint) rank() int {
	version := cmp.Or(e.ProtocolVersion, version1) + "."
	return slices.IndexFunc([]string{version1 + ".", version0 + ".", "1.", ""}, func(prefix string) bool {
		return strings.HasPrefix(version, prefix)
	})
}

// choose returns the first interface on an allowed host. Without one, it takes the first that names a
// listen address, as agents in containers do, at the scheme, host and port of o.URL.
func (o *Options) choose(endpoints []endpoint) (*endpoint, error) {
	var refusal error
	var relocated *endpoint
	for i := range endpoints {
		target, err := url.Parse(endpoints[i].URL)
		switch {
		case err != nil || target.Host == "" || target.User != nil || target.Scheme != "http" && target.Scheme != "https":
		case o.allows(target):
			return &endpoints[i], nil
		case relocated == nil && isListenAddress(target.Hostname()):
			relocated = o.relocate(endpoints[i], *target)
		case refusal == nil:
			refusal = o.errOtherHost("points to", target)
		}
	}

	if relocated != nil {
		return relocated, nil
	}
	return nil, cmp.Or(refusal, refuseCard("card_unsupported",
		"The A2A agent card lists no URL with a supported protocol. The supported protocols are JSONRPC 1.0, JSONRPC 0.3 "+
			"and HTTP+JSON 1.0."))
}

// isListenAddress reports whether a host is unspecified or on loopback, and so means the agent's own machine.
func isListenAddress(host string) bool {
	ip := net.ParseIP(host)
	isLocalhost := strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
	return host == "" || isLocalhost || ip.IsUnspecified() || ip.IsLoopback()
}

// relocate returns an interface with the path of target, at the origin of o.URL.
func (o *Options) relocate(e endpoint, target url.URL) *endpoint {
	own, err := url.Parse(o.URL)
	if err != nil {
		return nil
	}

	target.Scheme = own.Scheme
	target.Host = own.Host
	e.URL = target.String()
	return &e
}

func (o *Options) errOtherHost(verb string, target *url.URL) error {
	origin := o.Credentials.Text(target.Scheme + "://" + target.Host)
	if o.OAuth {
		return refuseCard("card_other_host",
			"The A2A agent card %s %.200q, but OAuth tokens go only to the host of config.url. Use a URL on that host.",
			verb, origin)
	}

	return refuseCard("card_other_host",
		"The A2A agent card %s %.200q, which this tool is not allowed to call. If you trust the host, add it to "+
			"config.allowed_hosts (--allow-host). The host must use https if config.url does.",
		verb, origin)
}

// allows reports whether requests, and so the credentials, may go to target.
func (o *Options) allows(target *url.URL) bool {
	own, err := url.Parse(o.URL)
	if err != nil || own.Scheme == "https" && target.Scheme != "https" {
		return false
	}
	return hostPort(own) == hostPort(target) || slices.ContainsFunc(o.Hosts, func(host string) bool {
		return hostPort(&url.URL{Scheme: target.Scheme, Host: host}) == hostPort(target)
	})
}

func hostPort(u *url.URL) string {
	port := "443"
	if u.Scheme == "http" {
		port = "80"
	}
	return net.JoinHostPort(strings.ToLower(u.Hostname()), cmp.Or(u.Port(), port))
}

// pathSegment reports whether the SDK may put s into the path of a REST request, which it doesn't escape.
func pathSegment(s string) bool { return s != "." && s != ".." && !strings.ContainsAny(s, "/?#%") }
