package oauth

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/oauthex"

	"github.com/nexixai/agentos/internal/fault"
)

const (
	oauthMetadata  = "/.well-known/oauth-authorization-server"
	openIDMetadata = "/.well-known/openid-configuration"

	// anyTenant stands for a tenant's id in the issuer of Microsoft's endpoints for several tenants.
	anyTenant = "{tenantid}"
)

// chooseIssuer returns the URL of the authorization server to use, or "" if nobody names one. listed
// are those of the MCP server. pinned, unless it is "", is the only one that is accepted: it must be
// listed, or be the issuer in a listed server's metadata.
func (t *transport) chooseIssuer(ctx context.Context, server *url.URL, listed []string, pinned string) (string, error) {
	isPinned := func(issuer string) bool { return sameIssuer(issuer, pinned) }
	if len(listed) == 0 || slices.ContainsFunc(listed, isPinned) {
		return pinned, nil
	}
	if pinned == "" {
		return listed[0], nil
	}

	if i := slices.IndexFunc(listed, func(issuer string) bool { return hasOrigin(issuer, pinned) }); i >= 0 {
		meta, err := t.serverMetadata(ctx, server, listed[i])
		switch {
		case t.failure != nil:
			return "", t.failure
		case err == nil && isPinned(meta.Issuer):
			return t.checkClaim(ctx, server, listed[i], meta, pinned)
		case err == nil && isTenantOf(meta.Issuer, pinned):
			return pinned, nil
		}
	}
	return "", fault.Invalid("tool.config.oauth.issuer",
		"OAuth issuer mismatch: the MCP server %.200s uses %.200q, but config.oauth.issuer is %s.",
		server.Host, listed[0], pinned)
}

// checkClaim chooses between the URLs pinned and named, whose metadata claim has the issuer pinned.
// Somebody else may control named's path, so pinned's own metadata prevails if it has other endpoints.
func (t *transport) checkClaim(
	ctx context.Context, server *url.URL, named string, claim *oauthex.AuthServerMeta, pinned string,
) (string, error) {
	own, err := t.serverMetadata(ctx, server, pinned)
	switch {
	case t.failure != nil:
		return "", t.failure
	case err != nil: // an issuer such as Microsoft's template has no metadata
		return named, nil
	case own.AuthorizationEndpoint != claim.AuthorizationEndpoint || own.TokenEndpoint != claim.TokenEndpoint:
		return pinned, nil
	}
	return named, nil
}

// serverMetadata returns the metadata of the authorization server at the URL named (RFC 8414, or OpenID
// Connect). If named is "", it follows revision 2025-03-26, in which an MCP server publishes that
// metadata itself, or else has the endpoints at fixed paths.
//
// The issuer in the result has the origin at which the metadata was looked for: it is the audience of
// client assertions, so a server must not claim another one's. RFC 8414 demands the same path too, which
// is why the SDK's function doesn't fit: Microsoft and Atlassian name another path.
func (t *transport) serverMetadata(ctx context.Context, server *url.URL, named string) (*oauthex.AuthServerMeta, error) {
	legacy := named == ""
	if legacy {
		named = origin(server)
	} else if err := requireSecure("issuer", named); err != nil {
		return nil, err
	}

	addresses := metadataAddresses(named)
	if legacy {
		addresses = addresses[:1]
	}

	meta := t.findMetadata(ctx, addresses)
	switch {
	case t.failure != nil:
		return nil, t.failure

	case meta == nil && legacy:
		return &oauthex.AuthServerMeta{
			Issuer: named, AuthorizationEndpoint: named + "/authorize",
			TokenEndpoint: named + "/token", RegistrationEndpoint: named + "/register",
		}, nil

	case meta == nil:
		return nil, fault.New(fault.InvalidRequest,
			"No OAuth metadata was found for the authorization server %.200q. It must be JSON of at most %d bytes "+
				"with a token_endpoint.", named, maxDocument)

	case hasOrigin(meta.Issuer, named):
		return meta, nil

	case legacy: // such servers often copy the metadata of the server that they delegate to
		meta.Issuer = named
		meta.AuthorizationResponseIssParameterSupported = false
		return meta, nil
	}
	return nil, fault.New(fault.InvalidRequest,
		"OAuth issuer mismatch: the metadata of the authorization server %.200q has the issuer %.200q, "+
			"which must have the same origin.", named, meta.Issuer)
}

// metadataAddresses returns where an issuer's metadata may be, in the order of MCP's specification.
// The last address is not in the specification, but some servers have no other.
func metadataAddresses(issuer string) []string {
	u, err := url.Parse(issuer)
	if err != nil {
		return []string{issuer}
	}

	base := origin(u)
	path := strings.TrimRight(u.EscapedPath(), "/")
	addresses := []string{base + oauthMetadata + path, base + openIDMetadata + path}
	if path != "" {
		addresses = append(addresses, base+path+openIDMetadata, base+path+oauthMetadata)
	}
	return addresses
}

// findMetadata returns the first metadata at one of the addresses, or nil.
func (t *transport) findMetadata(ctx context.Context, addresses []string) *oauthex.AuthServerMeta {
	for _, address := range addresses {
		meta := new(oauthex.AuthServerMeta)
		if t.getJSON(ctx, address, meta) && meta.TokenEndpoint != "" {
			return meta
		}
		if t.failure != nil {
			break
		}
	}
	return nil
}

func sameIssuer(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }

// hasOrigin reports whether issuer is a URL with the origin of other.
func hasOrigin(issuer, other string) bool {
	a, errA := url.Parse(issuer)
	b, errB := url.Parse(other)
	return errA == nil && errB == nil && len(issuer) <= maxURL && SameOrigin(a, b)
}

// isTenantOf reports whether issuer is template with one segment of the path in place of anyTenant.
func isTenantOf(template, issuer string) bool {
	before, after, isTemplate := strings.Cut(template, anyTenant)
	rest, begins := strings.CutPrefix(issuer, before)
	tenant, ends := strings.CutSuffix(rest, after)

	isSegment := tenant != "" && !strings.ContainsAny(tenant, "/?#")
	return isTemplate && begins && ends && isSegment && hasOrigin(issuer, template)
}
