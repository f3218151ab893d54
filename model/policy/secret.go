package policy

import (
	"cmp"
	"strings"
)

// tail says how a match of variable length continues.
type tail uint8

const (
	tailNone   tail = iota
	tailToken       // letters, digits, '-' and '_'
	tailJWT         // the same and '.', but not at the end
	tailBase64      // like tailToken, and '+', '/' and '='
	tailPEM         // up to the END line of a private key
)

// secret detects credentials by their formats.
func (w *window) secret(i int) verdict {
	if w.after(i, cDigit|cLetter) {
		return none
	}
	if v := w.awsKey(i); v != none {
		return v
	}
	switch w.buf[i] {
	case '-':
		return w.pem(i)
	case 'e':
		if v := w.jwt(i); v != none {
			return v
		}
	}
	list := shapesBy[w.buf[i]]
	for k := range list {
		if v := w.shaped(i, &list[k]); v != none {
			return v
		}
	}
	return none
}

func inBase64(c byte) bool { return alnum(c) || c == '+' || c == '/' }

// awsKey detects AWS's secret access key after its name. It has no prefix, and so no anchor.
func (w *window) awsKey(i int) verdict {
	const least, usual, most = 16, 40, 128 // compatible services have other lengths
	if i > 0 && inBase64(w.buf[i-1]) && !w.escape(i-1) {
		return none
	}

	end := i
	for end < len(w.buf) && end-i < most && inBase64(w.buf[end]) {
		end++
	}

	open := end == len(w.buf) && !w.final
	if end-i < least && !open {
		return none
	}
	if word, rest := w.labelAt(i); word != "key" || !endsAWSName(rest) {
		return none
	}
	if open {
		return more
	}

	// In source code, the name is followed by that of a variable.
	key := w.buf[i:end]
	random := strings.ContainsAny(key, "0123456789") && !identifier.MatchString(key)
	if len(key) != usual && !random {
		return none
	}
	return verdict{n: len(key)}
}

// continues reports whether c may stand anywhere in a token with this tail.
func (t tail) continues(c byte) bool {
	if c == '+' || c == '/' || c == '=' {
		return t == tailBase64
	}
	return is(c, cToken)
}

// shape is a prefix followed by at least `least` letters, digits, '-' or '_'.
type shape struct {
	prefix string
	least  int
	// exact means that exactly `least` uppercase letters and digits follow.
	exact bool
	// plain means that at least `least` letters and digits follow. With '-' or '_' among them, it would be a name.
	plain bool
	// tail says how the token continues, if not as tailToken.
	tail tail
}

var shapes = [...]shape{
	{prefix: "aos_", least: 16},
	{prefix: "aiv_", least: 16},
	{prefix: "ajn_", least: 16},
	{prefix: "ajs_", least: 16},
	{prefix: "ajt_", least: 16, tail: tailJWT},
	{prefix: "whsec_", least: 16, tail: tailBase64},
	{prefix: "sk-", least: 16},
	{prefix: "sk_live_", least: 10, plain: true},
	{prefix: "sk_test_", least: 10, plain: true},
	{prefix: "rk_live_", least: 10, plain: true},
	{prefix: "rk_test_", least: 10, plain: true},
	{prefix: "AKIA", least: 16, exact: true},
	{prefix: "ASIA", least: 16, exact: true},
	{prefix: "ghp_", least: 20, plain: true},
	{prefix: "gho_", least: 20, plain: true},
	{prefix: "ghu_", least: 20, plain: true},
	{prefix: "ghs_", least: 20, plain: true},
	{prefix: "ghr_", least: 20, plain: true},
	{prefix: "github_pat_", least: 22},
	{prefix: "glpat-", least: 20},
	{prefix: "xoxa-", least: 10},
	{prefix: "xoxb-", least: 10},
	{prefix: "xoxp-", least: 10},
	{prefix: "xoxr-", least: 10},
	{prefix: "xoxs-", least: 10},
	{prefix: "AIza", least: 35},
	{prefix: "npm_", least: 30, plain: true},
	{prefix: "hf_", least: 30, plain: true},
}

// shapesBy indexes the shapes by their first byte.
var shapesBy = func() (t [256][]shape) {
	for _, s := range shapes {
		t[s.prefix[0]] = append(t[s.prefix[0]], s)
	}
	return t
}()

func (w *window) shaped(i int, s *shape) verdict {
	rest := w.buf[i:]
	if len(rest) < len(s.prefix) {
		if strings.HasPrefix(s.prefix, rest) {
			return w.ended()
		}
		return none
	}
	if !strings.HasPrefix(rest, s.prefix) {
		return none
	}
	body := rest[len(s.prefix):]
	n := 0
	for n < len(body) && n < s.least {
		c := body[n]
		if !s.tail.continues(c) || s.plain && !alnum(c) || s.exact && !('A' <= c && c <= 'Z' || is(c, cDigit)) {
			return none
		}
		n++
	}
	if n < s.least {
		return w.ended()
	}
	if !s.exact {
		return w.token(i, len(s.prefix)+n, cmp.Or(s.tail, tailToken))
	}
	if n == len(body) && !w.final {
		return more
	}
	if n < len(body) && alnum(body[n]) {
		return none
	}
	return verdict{n: len(s.prefix) + n}
}

// token returns the verdict for a match at i that has at least n bytes and continues as t says.
func (w *window) token(i, n int, t tail) verdict {
	v := verdict{n: n, tail: t}
	end, open := t.end(w.buf, i+n, w.final)
	v.n = end - i
	if !open {
		v.tail = tailNone
	}
	return v
}

// end returns the end of a match that has reached position from, and whether the match may continue.
func (t tail) end(buf string, from int, final bool) (end int, open bool) {
	switch t {
	case tailPEM:
		at, n := pemEnd(buf[from:])
		if quote := strings.IndexAny(buf[from:], quotes); quote >= 0 && (at < 0 || quote < at) {
			return from + len(strings.TrimRight(buf[from:from+quote], `\`)), false // an escaped quote stays escaped
		}
		if at >= 0 {
			return from + at + n, false
		}
		if final {
			return len(buf), false
		}
		// The last bytes may be the beginning of the END line, so they are kept for the next scan.
		return max(from, len(buf)-maxPEMEnd), true
	case tailJWT:
		for i := from; i < len(buf); i++ {
			if is(buf[i], cToken) {
				continue
			}
			if buf[i] != '.' {
				return i, false
			}
			if i+1 == len(buf) {
				return i, !final
			}
			if !is(buf[i+1], cToken) {
				return i, false
			}
		}
	default:
		for i := from; i < len(buf); i++ {
			if !t.continues(buf[i]) {
				return i, false
			}
		}
	}
	return len(buf), !final
}

const (
	maxJWTHeader = 2048
	minJWTPart   = 8
)

// jwt detects a JSON Web Token by its beginning: a header that is a JSON object in base64url, a dot, and part of the payload.
func (w *window) jwt(i int) verdict {
	const prefix = "eyJ"
	rest := w.buf[i:]
	if len(rest) < len(prefix) {
		if strings.HasPrefix(prefix, rest) {
			return w.ended()
		}
		return none
	}
	if !strings.HasPrefix(rest, prefix) {
		return none
	}
	dot := len(prefix)
	for ; dot < len(rest) && is(rest[dot], cToken); dot++ {
		if dot > maxJWTHeader {
			return none
		}
	}
	if dot == len(rest) {
		return w.ended()
	}
	if rest[dot] != '.' || dot < minJWTPart {
		return none
	}
	for n := 1; n <= minJWTPart; n++ {
		if dot+n == len(rest) {
			return w.ended()
		}
		if !is(rest[dot+n], cToken) {
			return none
		}
	}
	return w.token(i, dot+1+minJWTPart, tailJWT)
}

const (
	pemBegin  = "-----BEGIN "
	pemKey    = "PRIVATE KEY"
	maxPEMTag = 40
	// quotes end a key: there is none in it, so it is a string in JSON or code.
	quotes = "\"'`"
	// maxPEMEnd is the length of the longest END line.
	maxPEMEnd = len("-----END ") + maxPEMTag + len(pemKey) + len(" BLOCK-----")
)

// pem detects a private key in PEM format, up to its END line or, if there is none, to the end of the text.
func (w *window) pem(i int) verdict {
	rest := w.buf[i:]
	if len(rest) < len(pemBegin) {
		if strings.HasPrefix(pemBegin, rest) {
			return w.ended()
		}
		return none
	}
	if !strings.HasPrefix(rest, pemBegin) {
		return none
	}
	n, unsure := pemTag(rest[len(pemBegin):], w.final)
	if unsure {
		return more
	}
	if n == 0 {
		return none
	}
	if n += len(pemBegin); n == len(rest) {
		return w.ended()
	}
	if strings.IndexByte(quotes, rest[n]) >= 0 {
		return none // the words of a program that reads keys
	}
	return w.token(i, n, tailPEM)
}

// pemTag returns the length of "RSA PRIVATE KEY-----", or a similar tag, at the beginning of s.
func pemTag(s string, final bool) (n int, unsure bool) {
	const longest = maxPEMTag + len(pemKey) + len(" BLOCK")
	for n < len(s) && n <= longest && (s[n] == ' ' || is(s[n], cDigit) || 'A' <= s[n] && s[n] <= 'Z') {
		n++
	}
	const dashes = "-----"
	if n > longest {
		return 0, false
	}
	if !strings.HasPrefix(s[n:], dashes) {
		return 0, !final && strings.HasPrefix(dashes, s[n:])
	}
	tag := strings.TrimSuffix(s[:n], " BLOCK")
	if !strings.HasSuffix(tag, pemKey) {
		return 0, false
	}
	return n + len(dashes), false
}

// pemEnd finds the END line of a private key in s.
func pemEnd(s string) (at, n int) {
	const end = "-----END "
	for from := 0; ; {
		i := strings.Index(s[from:], end)
		if i < 0 {
			return -1, 0
		}
		if n, _ := pemTag(s[from+i+len(end):], true); n > 0 {
			return from + i, len(end) + n
		}
		from += i + len(end)
	}
}
