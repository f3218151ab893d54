package a2a

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
)

// FetchCard gets the card at a well-known path below o.URL, or at o.URL itself, and decodes it.
func FetchCard(ctx context.Context, o Options) (*Card, error) {
	base, err := url.Parse(o.URL)
	if err != nil {
		return nil, fault.Invalid("tool.config.url", "config.url must be a valid URL.").Because(err)
	}
	if strings.HasSuffix(base.Path, ".json") {
		return o.fetchFirst(ctx, base)
	}

	// Agents before version 0.3 have the second name.
	card, err := o.fetchFirst(ctx, base.JoinPath(".well-known/agent-card.json"), base.JoinPath(".well-known/agent.json"))
	if !isNoCard(err) && !refusesCredentials(err) {
		return card, err
	}

	// Clouds serve cards at other paths. If this is no card either, the first error says more.
	card, asGiven := o.fetchFirst(ctx, base)
	if isNoCard(asGiven) {
		return nil, err
	}
	return card, asGiven
}

// isNoCard reports whether err means that a server has something else than a card at a URL, such as
// a web page or an endpoint that takes no GET.
func isNoCard(err error) bool {
	if err == nil || refusesCredentials(err) {
		return false
	}

	f := fault.Of(err)
	switch f.Details["reason"] {
	case "card_missing", "card_invalid", "card_too_large":
		return true
	}

	status, responded := f.Details["status"].(int)
	refused := responded && f.Code == fault.InvalidRequest
	return refused || status == http.StatusNotImplemented
}

// refusesCredentials reports whether err stands for a 401 or a 403, with which gateways also answer
// for paths that they don't know.
func refusesCredentials(err error) bool {
	if !fault.Is(err, fault.InvalidRequest) { // a 403 may also be a rate limit
		return false
	}

	status := fault.Of(err).Details["status"]
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// fetchFirst returns the card at the first of the places that exists.
func (o *Options) fetchFirst(ctx context.Context, places ...*url.URL) (*Card, error) {
	host := places[0].Host
	for _, place := range places {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, place.String(), nil)
		if err != nil {
			return nil, err
		}
		request.Header.Set(versionHeader, version1)

		response, body, err := o.do(request, MaxCard)
		switch {
		case errors.Is(err, ErrTooLarge):
			return nil, refuseCard("card_too_large", "The A2A agent card at %.200s is larger than 256 KiB.", host)
		case err != nil:
			return nil, err
		case response.StatusCode == http.StatusNotFound:
			continue
		case response.StatusCode != http.StatusOK:
			return nil, o.statusError(host, response, body)
		case response.Request != nil && !o.allows(response.Request.URL):
			return nil, o.errOtherHost("is redirected to", response.Request.URL)
		}
		return DecodeCard(body, *o)
	}

	path := strings.TrimPrefix(mask.URL(places[0].EscapedPath()), "/") // it has none if the URL has no path
	return nil, refuseCard("card_missing", "There is no A2A agent card at %.200s/%.200s.", host, path)
}
