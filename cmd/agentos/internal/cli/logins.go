package cli

import (
	"context"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/apiurls"
	"github.com/nexixai/agentos/cmd/agentos/internal/logins"
	"github.com/nexixai/agentos/internal/fault"
)

// loginsFile holds what "agentos login" has left, by the URLs of nodes.
const loginsFile = "logins.json"

func (a *App) logins() logins.Store {
	return logins.Store{
		Read:       func(v any) error { return a.UserConfig().Read(loginsFile, v) },
		Change:     func(v any, change func() error) error { return a.UserConfig().Change(loginsFile, v, change) },
		ReadSecret: readKey,
	}
}

// loginKeys returns the keys under which a login may be stored, for lists of members' URLs.
func loginKeys(lists ...string) (keys []string) {
	for _, list := range lists {
		if list == "" {
			continue
		}
		for _, u := range apiurls.Split(list) {
			keys = append(keys, strings.TrimRight(u, "/"))
		}
	}
	return keys
}

// tokenSource returns client.Options.Token for the target's login.
func (a *App) tokenSource(at target) func(context.Context) (string, error) {
	source := a.logins().Tokens(at.signedIn)
	hint := "sign in again with agentos login"
	if at.overridesKey {
		hint += "; to use the context's keys instead, run agentos logout"
	}

	return func(ctx context.Context) (string, error) {
		token, err := source.Token(ctx)
		switch {
		case err == nil:
			return token, nil
		case fault.Is(err, fault.Unauthorized):
			return "", Fail(ExitForbidden, err, hint)
		}
		return "", Fail(ExitForbidden, err, "try again later, or "+hint)
	}
}
