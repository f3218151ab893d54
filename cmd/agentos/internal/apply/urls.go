package apply

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/jsondiff"
)

var (
	// urlPattern matches a URL in a text. Its groups are the authority and all that follows it.
	urlPattern = regexp.MustCompile(`[A-Za-z][A-Za-z0-9+.-]*://([^\s/?#"<>]*)([^\s"<>]*)`)
	// secretParameter matches a parameter whose name suggests a credential.
	secretParameter = regexp.MustCompile(`(?i)[?&;#][^=&]*(key|token|secret|pass|pwd|sig|auth|code|credential)[^=&]*=[^&]`)
	// longWord matches what may be a token, if it has both letters and digits.
	longWord = regexp.MustCompile(`[\w-]{16,}`)
)

// hasSecretURL reports whether text contains a URL that probably has a credential. No rule can be sure.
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

// urlPath returns the path of the URL that a node calls for an object of this kind, or "".
func urlPath(noun string) string {
	return map[string]string{nounTool: "config.url", nounWebhook: "url"}[noun]
}

// suspectURLs returns the paths of the texts in raw that have a URL which may contain a secret.
func suspectURLs(noun, path string, raw json.RawMessage) (paths []string) {
	for _, m := range parseMembers(raw) {
		paths = append(paths, suspectURLs(noun, strings.TrimPrefix(path+"."+m.name, "."), m.value)...)
	}
	for _, item := range decoded[[]json.RawMessage](raw) {
		paths = append(paths, suspectURLs(noun, path, item)...)
	}
	if text := decoded[string](raw); hasSecretURL(text) || path == urlPath(noun) && strings.Contains(text, "?") {
		paths = append(paths, path)
	}
	return slices.Compact(paths)
}

// maskURL hides a change of o's URL if the old or the new one is a secret. Nodes don't mask URLs.
func (o *object) maskURL(changes []jsondiff.Change) {
	for i, c := range changes {
		if c.Member != urlPath(o.noun) {
			continue
		}
		if o.secretURL || hasSecretURL(decoded[string](c.Before)) || hasSecretURL(decoded[string](c.After)) {
			changes[i] = jsondiff.Change{Member: c.Member, Secret: true}
		}
	}
}
