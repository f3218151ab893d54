package vendors

import (
	"fmt"
	"strings"
)

// LongText returns an untidy answer of at least so many tokens, with code, Markdown and several scripts.
// It depends on the tests' seed and on name. Its passages are numbered, so that a lost or repeated one
// shows, and no built-in ruleset finds anything in it.
func LongText(name string, count int) string {
	passages := []string{
		"The parcel left the depot on time, and nobody had to wait. ",
		"\n\n## Results\n\n- **first** point\n- _second_ point with `code`\n\n",
		"\n\n```go\nfor i := 0; i<n; i++ {\n\tfmt.Printf(\"%q\\n\", rows[i])\n}\n```\n\n",
		"\n\n| item | state |\n|---|---|\n| a & b | <b>done</b> |\n\n",
		"荷物は予定どおりに届きました。",
		"Посылка пришла вовремя. ",
		"می\u200cخواهم بسته را ببینم. ",
		"👩\u200d💻 🎉 naïve café  ",
		"\n\ndata: {\"quoted\": true}\n\nid: 5\n\n",
	}

	random := randomFor(name)
	var text strings.Builder
	for n := 0; tokens(text.String()) < int64(count); n++ {
		fmt.Fprintf(&text, "p%dq %s", n, passages[random.IntN(len(passages))])
	}
	return text.String()
}
