package request

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/strictjson"
)

// The node's own API refuses the fields that it doesn't know, because an ignored field may have been meant
// as a limit or a safeguard. Objects are often read, changed and sent back whole, so a body may also have
// the fields that only responses have.

// fieldTolerance reports whether a request may have a field for which its Go type has no place.
type fieldTolerance func(path string, value []byte) bool

// isEnvelopeField reports whether a name may stand at the top level of any body.
func isEnvelopeField(name string) bool {
	return slices.Contains([]string{
		"auth", "tenant_id", "correlation_id", "traceparent", "warnings", "non_redacting_rulesets", "login_status",
	}, name)
}

// ignorableFields lists the fields that a request may have without effect, by the name of their object.
// Responses have these fields.
var ignorableFields = map[string][]string{
	"agent":           {"hosted_by", "offer_name"},
	"audit_retention": {"chain"},
	"backend": {
		"name", "header_names", "models", "other_tenants", "embedding_models", "created_at", "updated_at",
	},
	"file_bucket": {
		"folder", "files", "bytes", "embedded_files", "pending_deletions", "unfinished_uploads", "reclaimable_bytes",
		"more_to_prune", "removal_suspended", "created_at", "updated_at",
	},
	"offer": {
		"offer_id", "peering_id", "granted", "description", "unavailable", "shared_namespaces", "private_memory",
		"bound_partner", "verdict", "created_at", "updated_at",
	},
	"peering":       {"tenant_id", "correlation_id", "traceparent"},
	"ruleset":       {"created_at", "updated_at"},
	"tenant_update": {"status", "created_at", "updated_at"},
}

// Ignorable returns the tolerance for the field at a path of the body. The path "" stands for the
// body itself.
func Ignorable(within string) fieldTolerance {
	return func(path string, _ []byte) bool {
		if within != "" {
			path = within + "." + path
		}

		object, name, isNested := strings.Cut(path, ".")
		switch {
		case !isNested:
			return isEnvelopeField(path)
		case strings.HasPrefix(path, "prices.models."): // see checkOwnPrices in package models
			return true
		}
		return slices.Contains(ignorableFields[object], name)
	}
}

// DecodePart decodes raw, which is the field at path of the body and was taken over undecoded, into v.
func (c *Call) DecodePart(path string, raw []byte, v any) error {
	return c.Inspect(path, raw, v, nil, Ignorable(path))
}

// DecodeStoredPart is DecodePart for a part of the body that is stored as it is sent. An earlier
// release may have stored unknown fields in that part, and a put may return those fields unchanged.
// stored returns the part as a get shows it.
func (c *Call) DecodeStoredPart(path string, raw []byte, v any, stored func() json.RawMessage) error {
	if len(raw) == 0 {
		return nil
	}
	return c.Inspect(path, raw, v, nil, AlreadyIn(stored, v))
}

// AlreadyIn tolerates the fields that a stored part of a body has with the same values.
func AlreadyIn(stored func() json.RawMessage, v any) fieldTolerance {
	fields := sync.OnceValue(func() map[string][]byte {
		found := map[string][]byte{}
		// The error is ignored, because the stored part may be empty.
		_ = strictjson.VisitIgnored(stored(), v, func(path string, value []byte) { found[path] = value })
		return found
	})

	return func(path string, value []byte) bool { return approval.SameInput(fields()[path], value) }
}

// Inspect decodes raw into v, and refuses the first unknown field unless the route is tolerant. path
// locates raw in the body, and is "" for the body itself. visit is passed to strictjson.Inspect.
func (c *Call) Inspect(path string, raw []byte, v any, visit func(name, raw []byte), tolerated fieldTolerance) error {
	unknown, err := strictjson.Inspect(raw, v, visit)
	if len(unknown) == 0 {
		return strictjson.Within(path, err)
	}

	// A misspelt name is often the cause of another error, so the name is reported first.
	return cmp.Or(c.CheckKnownFields(path, raw, v, tolerated), strictjson.Within(path, err))
}

// CheckKnownFields is Inspect for a part of the body that is decoded elsewhere. The decoder of that
// part reports all other errors.
func (c *Call) CheckKnownFields(path string, raw []byte, v any, tolerated fieldTolerance) error {
	if !c.Strict {
		return nil
	}

	first := ""
	_ = strictjson.VisitIgnored(raw, v, func(name string, value []byte) {
		if first == "" && !tolerated(name, value) {
			first = name
		}
	})
	if first == "" {
		return nil
	}
	return strictjson.UnknownField(path, first, v)
}
