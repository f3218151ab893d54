package debugarchive

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

const (
	maxLines     = 10_000
	maxLineBytes = 64 << 10
	maxDepth     = 16
	omitted      = `"omitted"`
)

var (
	// safeField matches the names of fields whose text the node has chosen, or validated as an id.
	safeField = regexp.MustCompile(`^(` +
		`(stack|peer_stack|server|cluster|peering|tenant|local_tenant|run|agent|tool|tool_call)_id|` +
		`\w+_at|time(stamp)?|took|` +
		`level|logger|stack|code|route|task|step|status|state|role|source|kind|name|backend|model|leader|member|nodes|` +
		`organization|trust_domain|region|environment|address(es)?|cluster_addr|version|git_sha|store_epoch|hash|` +
		`api_versions?|contract|min|max|features|scopes|agents|tiers|journal|window|behind|warnings)$`)
	fieldName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,63}$`)
	// stackLine matches what is kept of the trace that Go prints for a crash: neither the panic's
	// value nor arguments.
	stackLine = regexp.MustCompile(`^(panic:|fatal error:|goroutine \d+ |\t[\w./@!+-]+\.go:\d+)`)
	// clusterLoggers never handle tenants' data, so their error texts are kept.
	clusterLoggers = []string{"cluster", "gossip", "members"}
)

// filter returns valid JSON without the strings of fields that are not safe.
func filter(raw json.RawMessage, field string, safe func(field string) bool) json.RawMessage {
	switch raw[0] {
	case '{':
		fields, _ := rawjson.Members(raw)
		fields = slices.DeleteFunc(fields, func(f rawjson.Member) bool {
			return !fieldName.MatchString(f.Name) ||
				slices.Contains([]string{"headers", "labels", "options", "panic"}, f.Name)
		})
		for i, f := range fields {
			fields[i].Value = filter(f.Value, f.Name, safe)
		}
		return rawjson.Object(fields)
	case '[':
		var items []json.RawMessage
		_ = json.Unmarshal(raw, &items)
		for i := range items {
			items[i] = filter(items[i], field, safe)
		}
		return rawjson.MustMarshal(items)
	case '"':
		unsafeText := !safe(field) && string(raw) != `"ok"`
		hasURL := bytes.Contains(raw, []byte("://")) // a URL may have a token anywhere
		if unsafeText || hasURL {
			return json.RawMessage(omitted)
		}
	}
	return raw
}

func isObject(raw []byte) bool {
	return bytes.HasPrefix(raw, []byte("{")) && rawjson.Valid(raw) && !rawjson.Deeper(raw, maxDepth)
}

func filterResponse(body []byte) []byte {
	if !isObject(body) {
		return []byte(omitted)
	}
	var out bytes.Buffer
	_ = json.Indent(&out, filter(body, "", safeField.MatchString), "", "  ")
	return out.Bytes()
}

// filterLog returns the last lines of a log, filtered.
func filterLog(log io.Reader) ([]byte, error) {
	var last []string
	var err error
	for in, continued := bufio.NewReaderSize(log, maxLineBytes), false; err == nil; {
		var line []byte
		var more bool
		if line, more, err = in.ReadLine(); err == nil && !continued {
			last = append(last[max(len(last)+1-maxLines, 0):], string(line))
		}
		continued = more
	}
	var out []byte
	for _, line := range last {
		if kept := filterLine(line); len(kept) > 0 {
			out = append(append(out, kept...), '\n')
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return out, err
	case len(out) == 0 && len(last) > 0:
		return nil, errors.New("the log must have lines of JSON in UTF-8 (--log-format json)")
	}
	return out, nil
}

func filterLine(line string) []byte {
	var entry struct {
		Logger string `json:"logger"`
	}
	// journalctl and container runtimes put a prefix before the node's line.
	raw := []byte(line[max(strings.Index(line, `{"level":`), 0):])
	if !bytes.HasPrefix(raw, []byte(`{"level":`)) || !isObject(raw) || json.Unmarshal(raw, &entry) != nil {
		return []byte(stackLine.FindString(line))
	}
	return filter(raw, "", func(field string) bool {
		if field == "msg" { // libraries put data into their messages
			return !strings.HasSuffix(entry.Logger, "library")
		}

		isErrorText := field == "error" || field == "reason"
		isClusterError := isErrorText && slices.Contains(clusterLoggers, entry.Logger)
		return safeField.MatchString(field) || isClusterError
	})
}
