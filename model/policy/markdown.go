package policy

import "strings"

// spelling is a placeholder as a model has written it. Its value is restored between before and after.
type spelling struct {
	*hidden
	size          int
	before, after string
}

// placeholderAt returns the placeholder that begins s, if any. more means that s is too short to decide.
func (v *vault) placeholderAt(s string, final bool) (found spelling, more bool) {
	m := matcher{vault: v}
	if s[0] == ']' {
		found = m.destination(s)
	} else if h, rest := m.placeholder(s); h != nil {
		found = spelling{hidden: h, size: len(s) - len(rest)}
		if s[0] == '[' && m.continuesLink(rest) { // a link keeps its brackets
			found.before = "["
			found.size -= len("]") // which may begin a destination
		}
	}
	return found, m.short && !final
}

// matcher matches the beginnings of texts, and notes whether more text could change a result.
type matcher struct {
	*vault
	short bool
}

// cut removes the first of the prefixes that s has.
func (m *matcher) cut(s string, prefixes ...string) (rest string, ok bool) {
	for _, prefix := range prefixes {
		if rest, ok = strings.CutPrefix(s, prefix); ok {
			return rest, true
		}
		m.short = m.short || strings.HasPrefix(prefix, s)
	}
	return s, false
}

// placeholder matches a name in plain or escaped brackets, or without them, which models sometimes drop.
func (m *matcher) placeholder(s string) (*hidden, string) {
	if s != "" && s[0] != '[' && s[0] != '\\' && s[0] != '%' {
		return m.name(s)
	}
	for _, pair := range [...][2]string{{"[", "]"}, {`\[`, `\]`}, {`\\[`, `\\]`}, {"%5B", "%5D"}, {"%5b", "%5d"}} {
		if inner, ok := m.cut(s, pair[0]); ok {
			if h, rest := m.name(inner); h != nil {
				if rest, ok = m.cut(rest, pair[1]); ok {
					return h, rest
				}
			}
		}
	}
	return nil, s
}

// name matches a label, whose underscores may be escaped, and a digest.
func (m *matcher) name(s string) (*hidden, string) {
	for _, label := range m.labels {
		rest, ok := s, s == "" || s[0] == label[0]
		for i := 0; ok && i < len(label); i++ {
			if label[i] == '_' {
				rest, ok = m.cut(rest, "_", `\_`, `\\_`)
			} else {
				rest, ok = m.cut(rest, label[i:i+1])
			}
		}
		if !ok || len(rest) < digestLen {
			m.short = m.short || ok
		} else if h := m.byName[label+rest[:digestLen]]; h != nil {
			return h, rest[digestLen:]
		}
	}
	return nil, s
}

// continuesLink reports whether the brackets before s belong to an inline link. A remark in
// parentheses or an index doesn't make one: a file that a model writes back must stay the same.
func (m *matcher) continuesLink(s string) bool {
	if rest, ok := m.cut(s, "(<", "("); ok {
		_, ok = m.cut(rest, "mailto:", "tel:", "sms:", "http://", "https://", "#", "/", "./", "../", "www.")
		h, _ := m.name(rest)
		return ok || h != nil
	}
	return false
}

// destination matches a link's destination that needs angle brackets, as a phone number with spaces
// does. Percent-encoding would hide the value from the detectors.
func (m *matcher) destination(s string) spelling {
	if inner, ok := m.cut(s, "](tel:", "](sms:", "](mailto:"); ok {
		if h, rest := m.placeholder(inner); h != nil && strings.ContainsAny(h.Value, " ()") {
			if rest, ok = m.cut(rest, ")"); ok {
				return spelling{h, len(s) - len(rest), "](<" + s[2:len(s)-len(inner)], ">)"}
			}
		}
	}
	return spelling{}
}
