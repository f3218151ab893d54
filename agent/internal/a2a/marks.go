package a2a

import sdk "github.com/a2aproject/a2a-go/v2/a2a"

// spreadMarks gives the parts of a result the marks of their artifacts and messages, so that the filters
// need to look only at parts. Of a message, only the mark for reasoning counts: any other may just name
// the kind of event.
func spreadMarks(result sdk.SendMessageResult) {
	markMessage := func(m *sdk.Message) {
		if m != nil {
			markParts(m.Parts, m.Metadata, reasoning)
		}
	}

	switch r := result.(type) {
	case *sdk.Message:
		markMessage(r)
	case *sdk.Task:
		markMessage(lastMessage(r))
		for _, a := range r.Artifacts {
			if a != nil {
				markParts(a.Parts, a.Metadata, toolResult)
			}
		}
	}
}

// markParts copies the marks of at least the given purpose to the parts that have a lower one.
func markParts(parts sdk.ContentParts, metadata map[string]any, least purpose) {
	for name, value := range metadata {
		marked, _ := readMark(name, value)
		if marked < least {
			continue
		}

		for _, p := range parts {
			if p != nil && purposeOf(p) < marked {
				p.SetMeta(name, value)
			}
		}
	}
}
