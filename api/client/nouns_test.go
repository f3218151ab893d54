package client_test

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/nexixai/agentos/api/resourcekind"
)

// schemaNames returns the schemas of the types that are neither part of another type nor named like
// their schema. A dot selects a property. A type may have several schemas.
func schemaNames() map[string]string {
	return map[string]string{
		"Agent":              "ListedAgent",
		"AuditRetention":     "AuditRetentionAnswer.audit_retention",
		"AwayPeer":           "Unreachable",
		"Backend":            "BackendList.backends",
		"BackendPut":         "BackendPut.backend",
		"BackendTest":        "BackendTestAnswer.backend_test",
		"BackupS3":           "BackupTargetPut.backup_target.s3",
		"ChatAnswer":         "ChatCompletion ChatChunk",
		"CheckOptions":       "CheckRequest",
		"ConnectedBackend":   "Backend",
		"ConsentChange":      "IntroduceRequest",
		"EmbedAnswer":        "EmbeddingList",
		"EmbedRequest":       "EmbeddingsRequest",
		"Event":              "RunCreatedEvent",
		"Explanation":        "ExplainResponse.explanation",
		"Fetch":              "ToolsFetch.fetch",
		"Fetched":            "ToolsFetchAnswer",
		"FileBucketSettings": "FileBucketPut.file_bucket",
		"Identity":           "WhoamiAnswer",
		"Invitation":         "PeeringCreatedAnswer",
		"InvokeAnswer":       "InvokeResponse.response",
		"InvokeRequest":      "Invocation",
		"JoinToken":          "JoinTokenAnswer.join_token",
		"Key":                "IssuedKey",
		"KnownPeer":          "Peer",
		"LedgerPages":        "PagesAnswer",
		"MemoryQuery":        "MemorySearch",
		"MemoryResult":       "MemoryResults.results",
		"NewOffer":           "OfferAddRequest.offer",
		"NewPeering":         "PeeringWish",
		"NewPeeringRequest":  "PeeringRequestCreate",
		"OfferUse":           "OfferUseRequest.use",
		"OpenCall":           "Call",
		"Peer":               "PeerInfo",
		"PeeringCheck":       "CheckAnswer.check",
		"PeeringRequest":     "OpenPeeringRequest",
		"PolicyResult":       "PolicyCheckResponse.policy_result",
		"Pong":               "PingAnswer.ping",
		"Prices":             "PriceAnswer.prices",
		"Reattachment":       "PeeringReattachRequest",
		"Receipt":            "ReceiptAnswer SignedReceipt",
		"RecoveredAdmin":     "AdminRecovered",
		"RefreshedTool":      "ToolRefresh",
		"Replay":             "RunReplay.replay",
		"RequestAcceptance":  "PeeringRequestAccept",
		"Resolve":            "CallResolve.resolve",
		"RouteExplanation":   "ExplainAnswer",
		"RouteStats":         "RouteStatsAnswer.route_stats",
		"RunMessages":        "RunContextAnswer.context",
		"RunStats":           "RunStatsAnswer.run_stats",
		"SignIn":             "SignInList.sign_ins",
		"Statements":         "StatementsAnswer",
		"TenantCreate":       "TenantCreate.tenant_create",
		"TenantUpdate":       "TenantUpdate.tenant_update",
		"TokenExplanation":   "TokenExplanationAnswer.explanation",
		"ToolCheckOptions":   "ToolCheckRequest.check",
		"ToolLogin":          "ToolLoginAnswer.login",
		"ToolLoginCallback":  "ToolLoginComplete.login",
		"Usage":              "UsageResponse.usage",
		"UsedOffer":          "OfferUseAnswer.used",
	}
}

// differences returns patterns of the fields that only the type or only its schema has, on purpose.
func differences() []string {
	return []string{
		// The client has the common part of OpenAI's format; OpenAI's own libraries have the rest.
		"ChatRequest.*", "EmbedRequest.encoding_format", "EmbedRequest.request_id", "*Answer*.object",
		"ChatAnswer.choices.logprobs", "Message.refusal", "Message.reasoning",
		// Programs send messages back. With their reasoning, those would cost more, and could match a deny rule.
		"Message.reasoning_content",
		// Only other nodes need these.
		"Capabilities.cards", "Capabilities.cas", "Capabilities.members", "Capabilities.nodes",
		"Capabilities.other_agents", "Capabilities.unaccepted_offers", "OfferSummary.details", "OfferSummary.timeout_ms",
		// The responses that the client decodes into these types never have the fields.
		"Auth.session", "ReceiptSummary.prev", "ReceiptUsage.cache*", "ReceiptUsage.reasoning_tokens",
		"ReceiptUsage.estimated", "WaitingCall.input", "WaitingCall.parent_call_id", "WaitingCall.separate_approver",
		// These come with an embedded type.
		"Resolution.images", "Resolution.session_lost", "Usage.rows.cache*", "Usage.rows.reasoning_tokens",
		// A released anonymous struct can't gain fields. See TestQuotas, and Run.ReplacedBy.
		"Quotas*.runs.max_waiting_runs", "Quotas*.storage.max_file_bytes", "Delivery.data.replaced_by",
		"Delivery.data.root_run_id", "Delivery.data.needs",
		"Backend.failing_models",    // a slice would break the programs that compare two of them
		"RunCreate.idempotency_key", // sent as a header
	}
}

func differs(field string) bool {
	return slices.ContainsFunc(differences(), func(pattern string) bool {
		ok, _ := filepath.Match(pattern, field)
		return ok
	})
}

// TestNouns: every exported struct of the client that has JSON fields has the fields of its OpenAPI
// schemas, and no others. Otherwise Go programs would silently lose a field that the API gains.
func TestNouns(t *testing.T) {
	schemas, names := loadSchemas(t), schemaNames()
	m := matcher{types: parseTypes(t), matched: map[*ast.StructType]*match{}}
	for name, list := range names {
		for _, path := range strings.Fields(list) {
			m.walk(name, m.types[name], findSchema(t, schemas, path))
		}
	}
	unmatched := func(name string) bool {
		s, ok := m.types[name].(*ast.StructType)
		return ok && ast.IsExported(name) && len(m.fields(s)) > 0 && m.matched[s] == nil
	}
	for _, name := range slices.Sorted(maps.Keys(m.types)) {
		if unmatched(name) && schemas[name] != nil {
			m.walk(name, m.types[name], schemas[name].Value)
		}
	}
	for name := range m.types {
		if unmatched(name) {
			t.Errorf("%s has no schema; add it to schemaNames", name)
		}
	}
	for s, found := range m.matched {
		fields, documented := m.fields(s), properties(found.schemas...)
		for name := range documented {
			envelope := documented["correlation_id"] != nil &&
				slices.Contains([]string{"auth", "tenant_id", "correlation_id", "traceparent"}, name)
			if fields[name] == nil && !envelope && !differs(found.name+"."+name) {
				t.Errorf("%s lacks the field %s of its schema", found.name, name)
			}
		}
		for name := range fields {
			if documented[name] == nil && !differs(found.name+"."+name) {
				t.Errorf("%s has the field %s, which its schema lacks", found.name, name)
			}
		}
	}
	t.Run("read-only fields", func(t *testing.T) { testReadOnly(t, schemas) })
}

// testReadOnly: the read-only fields of a kind are those that its response has and its put lacks.
func testReadOnly(t *testing.T, schemas openapi3.Schemas) {
	for _, k := range resourcekind.All() {
		name := strings.ToUpper(k.Noun[:1]) + k.Noun[1:]
		put := cmp.Or(map[string]string{"ruleset": "RulesetRequest", "route": "RoutePutRequest"}[k.Noun], name+"Put")
		if k.Noun == "grant" { // the schema Grant is that of a peering's exports
			name = "GrantDefinition"
		}
		writable := properties(findSchema(t, schemas, put+"."+k.Noun))
		want := slices.DeleteFunc(slices.Sorted(maps.Keys(properties(schemas[name].Value))), func(field string) bool {
			return field == k.IDField || writable[field] != nil && field != "tenant_id" // a put may repeat its tenant
		})
		if got := slices.Sorted(slices.Values(k.ReadOnly)); !slices.Equal(got, want) {
			t.Errorf("%s: got the read-only fields %v, want %v", k.Noun, got, want)
		}
	}
}

// loadSchemas returns the schemas of all documents. Of two with the same name, the later one counts.
func loadSchemas(t *testing.T) openapi3.Schemas {
	loader, all := &openapi3.Loader{IsExternalRefsAllowed: true}, openapi3.Schemas{}
	for _, name := range []string{"common", "stack-b/openapi", "federation/openapi", "stack-a/openapi"} {
		doc, err := loader.LoadFromFile("../../docs/api/" + name + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(all, doc.Components.Schemas)
	}
	return all
}

func findSchema(t *testing.T, schemas openapi3.Schemas, path string) *openapi3.Schema {
	var found *openapi3.Schema
	for name := range strings.SplitSeq(path, ".") {
		if schemas[name] == nil {
			t.Fatalf("there is no schema %s", path)
		}
		found = schemas[name].Value
		schemas = properties(found)
	}
	return found
}

// properties returns the properties of objects, of their alternatives, and of the items of arrays.
func properties(schemas ...*openapi3.Schema) openapi3.Schemas {
	all := openapi3.Schemas{}
	for _, s := range schemas {
		parts := openapi3.SchemaRefs{s.Items, s.AdditionalProperties.Schema}
		for _, part := range slices.Concat(parts, s.AllOf, s.OneOf, s.AnyOf) {
			if part != nil {
				maps.Copy(all, properties(part.Value))
			}
		}
		maps.Copy(all, s.Properties)
	}
	return all
}

// parseTypes returns the package's types by name. Reflection can't list them.
func parseTypes(t *testing.T) map[string]ast.Expr {
	types := map[string]ast.Expr{}
	files, _ := filepath.Glob("*.go")
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				types[spec.Name.Name] = spec.Type
			}
			_, isFunc := n.(*ast.FuncDecl)
			return !isFunc
		})
	}
	return types
}

// matcher collects the schemas of each struct.
type matcher struct {
	types   map[string]ast.Expr
	matched map[*ast.StructType]*match
}

type match struct {
	name    string
	schemas []*openapi3.Schema
}

// walk matches a type with a schema, and the types of its fields with the schema's properties.
func (m matcher) walk(name string, typ ast.Expr, schema *openapi3.Schema) {
	switch typ := typ.(type) {
	case *ast.Ident:
		m.walk(typ.Name, m.types[typ.Name], schema)
	case *ast.StarExpr:
		m.walk(name, typ.X, schema)
	case *ast.ArrayType:
		m.walk(name, typ.Elt, schema)
	case *ast.MapType:
		if len(schema.Properties) == 0 {
			m.walk(name, typ.Value, schema)
		}
		for _, value := range schema.Properties {
			m.walk(name, typ.Value, value.Value)
		}
	case *ast.IndexExpr: // Opt[T]
		m.walk(name, typ.Index, schema)
	case *ast.StructType:
		found := cmp.Or(m.matched[typ], &match{name: name})
		if slices.Contains(found.schemas, schema) {
			return
		}
		m.matched[typ], found.schemas = found, append(found.schemas, schema)
		documented := properties(schema)
		for field, fieldType := range m.fields(typ) {
			if documented[field] != nil {
				m.walk(name+"."+field, fieldType, documented[field].Value)
			}
		}
	}
}

// fields returns the types of a struct's fields by their JSON names, with those of embedded structs.
func (m matcher) fields(s *ast.StructType) map[string]ast.Expr {
	all := map[string]ast.Expr{}
	for _, f := range s.Fields.List {
		if f.Tag != nil {
			if name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ","); name != "-" {
				all[name] = f.Type
			}
		} else if id, ok := f.Type.(*ast.Ident); ok && f.Names == nil {
			maps.Copy(all, m.fields(m.types[id.Name].(*ast.StructType)))
		}
	}
	return all
}
