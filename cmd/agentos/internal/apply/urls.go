package apply

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/mask"
)

var (
	// urlPattern matches a URL in a text. Its groups are the authority and all that follows it.
	urlPattern = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://([^\s/?#"<>]*)([^\s"<>]*)`)
	// secretParameter matches a parameter whose name suggests a credential.
	secretParameter = regexp.MustCompile(`(?i)[?&;#][^=&]*(key|token|secret|pass|pwd|sig|auth|code|credential)[^=&]*=[^&]`)
	// longWord matches what may be a token, if it has both letters and digits.
	longWord = regexp.MustCompile(`[\w-]{16,}`)
)

// toolURL is the path of the URL that is a secret only if nodes mask a part of it.
const toolURL = "config.url"

// isSecretURL reports whether the URL at a path has a secret, or a mask in place of one.
func isSecretURL(path, address string) bool {
	isSuspect := path != toolURL && hasSecretURL(address)
	return isSuspect || mask.InURL(mask.URL(address))
}

// hasSecretURL reports whether text contains a URL that probably has a credential. No rule can be sure.
// It is for the texts that nodes don't mask. It suspects more than mask.URL, such as a user name or a
// token in the fragment, because an export is often committed.
func hasSecretURL(text string) bool {
	isToken := func(word string) bool {
		return strings.ContainsAny(word, "0123456789") && strings.ToLower(word) != strings.ToUpper(word)
	}
	return slices.ContainsFunc(urlPattern.FindAllStringSubmatch(text, -1), func(url []string) bool {
		authority, rest := url[1], url[2]
		return strings.Contains(authority, "@") || secretParameter.MatchString(rest) ||
			slices.ContainsFunc(longWord.FindAllString(rest, -1), isToken)
	})
}

// maskURLs hides a change of a URL if the old or the new one is a secret.
func (o *object) maskURLs(changes []jsondiff.Change) {
	for i, c := range changes {
		if plainField.member(c.Member, "") != urlField {
			continue
		}
		hidden := slices.ContainsFunc(o.hidden, func(f field) bool { return f.path == c.Member })
		if hidden || isSecretURL(c.Member, decoded[string](c.Before)) || isSecretURL(c.Member, decoded[string](c.After)) {
			changes[i] = jsondiff.Change{Member: c.Member, Secret: true}
		}
	}
}

// redact removes the URLs that came from sources, and their hosts, from a node's messages.
func (o *object) redact(messages ...string) []string {
	for _, f := range o.hidden {
		address := decoded[string](f.value)
		if u, err := url.Parse(address); err == nil && u.Hostname() != "" { // nodes don't quote an invalid one
			parts := regexp.MustCompile(regexp.QuoteMeta(address) + `|\b` + regexp.QuoteMeta(strings.ToValidUTF8(u.Hostname(), "?")) + `\b(:\d+)?`)
			for i := range messages {
				messages[i] = parts.ReplaceAllString(messages[i], "(secret)")
			}
		}
	}
	return messages
}
