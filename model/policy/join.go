package policy

import "strings"

// endOfValue ends the value of an attribute, however that is quoted. With a ">" it is a comment, which
// Markdown passes on unescaped, and which is invisible where no tag was open after all.
const endOfValue = "\n<!--\"'\"--"

// linkingTags begin the elements beside embeddingTags that have addresses of their own, or whose children do.
var linkingTags = []string{"<a", "<area", "<base", "<button", "<form", "<link", "<math", "<meta", "<svg"}

// Joiner follows a text that is made of several answers. Each answer's values were restored as if nothing
// preceded it, so a tag that an earlier answer leaves open could take them into an image's address. A
// Joiner closes such a tag, but only if it has an address or is about to get one: most are no tags at
// all, like the one in "a<b".
type Joiner struct {
	restores func() bool
	// views has one view for the rules of local answers, and one for those of a peer's.
	views [2]joinedView
	// marked is set by the first "<", before which there is nothing to follow.
	marked bool
	// linking says that the text has one of linkingTags. linkedBefore says that an earlier answer has one,
	// or ends in one of embeddingTags. Any other element has an address only in its style or background.
	linking, linkedBefore bool
}

// joinedView follows the whole text, and the present answer as its restorer saw it.
type joinedView struct{ whole, answer urlTracker }

// NewJoiner returns a Joiner. restores reports whether the answers may have restored values, and is
// only called if there is something to close.
func NewJoiner(restores func() bool) *Joiner {
	j := &Joiner{restores: restores}
	j.views[1].whole.links = true
	j.views[1].answer.links = true
	return j
}

// Separator ends an answer, and returns what stands between it and the next.
func (j *Joiner) Separator() string {
	j.feed("\n") // which ends an address without quotes, and the name in "<style"
	separator := j.closing() + "\n\n"
	j.feed(separator[1:])
	j.linkedBefore = j.linking || j.views[0].whole.html.embeds

	for i := range j.views {
		v := &j.views[i]
		v.answer = urlTracker{links: v.answer.links}
	}
	return separator
}

// closing returns a line that ends the open address or style sheet, or "".
func (j *Joiner) closing() string {
	var address, style bool
	for i := range j.views {
		html := &j.views[i].whole.html
		address = address || html.inAddress() || html.style
		style = style || html.style
	}

	switch {
	case !address || !j.restores():
		return ""
	case style:
		return endOfValue + "></style>"
	}
	return endOfValue + ">"
}

// Add returns the next fragment of the present answer as it may be shown. The result doesn't depend on
// how the answer is divided.
func (j *Joiner) Add(fragment string) string {
	j.marked = j.marked || strings.Contains(fragment, "<")
	if !j.marked {
		return fragment
	}

	var shown strings.Builder
	for {
		before, after, found := strings.Cut(fragment, "=")
		j.feed(before)
		shown.WriteString(before)
		if !found {
			return shown.String()
		}

		if j.beginsHiddenAddress() && j.restores() {
			// In a code block, the ">" is escaped. So the tag still counts as open, and what protects the
			// value is that the attribute's name is separated from its "=".
			shown.WriteString(endOfValue + ">\n")
			j.feed(endOfValue + "\n")
		}

		j.feed("=")
		shown.WriteByte('=')
		fragment = after
	}
}

// beginsHiddenAddress reports whether a "=" would begin an address of which the answer's restorer
// didn't know.
func (j *Joiner) beginsHiddenAddress() bool {
	if !j.linkedBefore && !j.views[0].whole.recent.endsWithWord("style", "background") {
		return false
	}

	for _, ahead := range j.views {
		ahead.whole.feed('=')
		ahead.answer.feed('=')
		if ahead.whole.html.awaited && !ahead.answer.html.awaited {
			return true
		}
	}
	return false
}

func (j *Joiner) feed(text string) {
	whole := &j.views[0].whole
	for _, c := range []byte(text) {
		endsName := whole.html.inTag() && !is(c, cToken)
		if endsName && whole.recent.endsWith(linkingTags...) {
			j.linking = true
		}

		for i := range j.views {
			j.views[i].whole.feed(c)
			j.views[i].answer.feed(c)
		}
	}
}
