package conformance_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/harness"
)

type object = map[string]any

// sample returns a request that succeeds, after creating whatever it depends on.
type sample func(w *world) request

// nothing returns a sample for an operation that needs only its path.
func nothing(*world) request { return request{} }

// with returns a sample with a request body.
func with(body any) sample { return func(*world) request { return request{body: body} } }

// root returns a sample that is sent by the platform administrator.
func root(s sample) sample {
	return func(w *world) request {
		r := s(w)
		r.as = w.Root
		return r
	}
}

// expect returns a sample that must get the given status, for operations that can't succeed here.
func expect(status int, s sample) sample {
	return func(w *world) request {
		r := s(w)
		r.status = status
		return r
	}
}

// samples returns a sample for every operation of the API, by method and path template. An operation without one fails the test.
func samples() map[string]sample {
	all := map[string]sample{}
	for _, some := range []map[string]sample{runSamples(), catalogSamples(), toolLoginSamples(), a2aSamples(), webhookSamples(), budgetSamples(), fileSamples(), scheduleSamples(), modelSamples(), backendSamples(), issuerSamples(), backupSamples(), fileBucketSamples(), federationSamples(), offerSamples(), introductionSamples(), receiptSamples(), adminSamples()} {
		for at, s := range some {
			all[at] = s
		}
	}
	for _, path := range []string{
		"agents/{agent_id}", "tools/{tool_id}", "policy/rulesets/{policy_id}", "federation/routes/{route_id}",
		"schedules/{schedule_id}", "webhooks/{webhook_id}",
	} {
		all["POST /v1/"+path+":plan"] = all["PUT /v1/"+path]
	}
	return all
}

func (w *world) run(text string) map[string]string {
	id := w.Create(w.t, text, nil)
	w.Journal(w.t, id)
	return map[string]string{"run_id": id}
}

func (w *world) live() map[string]string {
	return map[string]string{"run_id": w.Create(w.t, "/wait 10m", nil)}
}

// waiting creates a run that waits for an approval, and returns its id and that of the call.
func (w *world) waiting() map[string]string {
	id := w.Create(w.t, `/call tool.echo {"a":1}`, object{"tooling": object{"require_approval": []string{"tool.echo"}}})
	var callID string
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		callID = w.Want(w.t, 200, "GET", "/v1/runs/"+id, nil).Str("run.waiting.calls.0.tool_call_id")
		return callID != ""
	}) {
		w.t.Fatalf("the run %s never waits", id)
	}
	return map[string]string{"run_id": id, "tool_call_id": callID}
}

func runSamples() map[string]sample {
	done := func(w *world) request { return request{params: w.run("/call tool.echo {\"a\":1}")} }
	live := func(w *world) request { return request{params: w.live()} }
	return map[string]sample{
		"GET /healthz":              nothing,
		"GET /readyz":               nothing,
		"GET /v1/health":            nothing,
		"GET /stack-b/v1/health":    nothing,
		"GET /v1/federation/health": nothing,
		"GET /docs/":                nothing,
		"GET /openapi/{name}.yaml":  func(*world) request { return request{params: map[string]string{"name": "stack-a"}} },
		"POST /v1/agents/{agent_id}/runs": func(w *world) request {
			return request{params: map[string]string{"agent_id": w.Agent}, body: harness.Body("hello", object{
				"context":     object{"locale": "en", "timezone": "UTC", "channel": "test", "user_id": "u", "session_id": "s", "labels": object{"team": "red"}, "metadata": object{"n": 1}},
				"tooling":     object{"tool_allowlist": []string{"tool.echo"}, "tool_denymap": []string{}},
				"run_options": object{"priority": "high", "timeout_ms": 60000, "max_steps": 5, "stream_events": false},
			})}
		},
		"GET /v1/runs":                  func(w *world) request { w.run("x"); return request{query: "status=completed&limit=1"} },
		"GET /v1/run-trends":            func(w *world) request { w.run("x"); return request{} },
		"GET /v1/cluster-activity":      root(func(*world) request { return request{} }),
		"GET /v1/route-stats":           func(*world) request { return request{} },
		"GET /v1/run-stats":             func(w *world) request { w.run("x"); return request{} },
		"GET /v1/runs/{run_id}":         done,
		"POST /v1/runs/{run_id}:cancel": live,
		"GET /v1/runs/{run_id}/events":  done,
		"GET /v1/calls":                 func(w *world) request { w.waiting(); return request{query: "needs=approval&limit=1"} },
		"POST /v1/runs/{run_id}/calls/{tool_call_id}:resolve": func(w *world) request {
			return request{params: w.waiting(), body: object{"resolve": object{"decision": "deny", "reason": "Ask for the order number first."}}}
		},
		"GET /v1/runs/{run_id}/context": done,
		"POST /v1/runs/{run_id}:replay": func(w *world) request {
			return request{params: done(w).params, body: object{"replay": object{"loose_tools": []string{"tool.echo"}, "max_cost_usd": 1}}}
		},
		"POST /v1/runs/{run_id}:resume": func(w *world) request {
			runID := w.Create(w.t, "/error invalid_request", nil)
			w.Journal(w.t, runID)
			return request{params: map[string]string{"run_id": runID}, body: object{"run_options": object{"max_steps": 60}}}
		},
		"POST /v1/agents/{agent_id}:try": func(w *world) request {
			body := object{"agent": object{"instructions": "Be brief."}, "run_request": harness.Body("hello", nil)}
			return request{params: map[string]string{"agent_id": w.Agent}, body: body}
		},
		"GET /v1/run-deletions": func(*world) request { return request{} },
		"POST /v1/run-deletions": func(w *world) request {
			userID := fresh("usr")
			w.Journal(w.t, w.Create(w.t, "x", object{"context": object{"user_id": userID}}))
			return request{body: object{"deletion": object{"user_id": userID, "confirm": true}}}
		},
		"DELETE /v1/conversations/{conversation_id}": func(w *world) request {
			id := fresh("cnv")
			w.Journal(w.t, w.Create(w.t, "x", object{"conversation": object{"id": id}}))
			return request{params: map[string]string{"conversation_id": id}}
		},
		"POST /v1/tools/{tool_id}:refresh": func(w *world) request {
			id, server := "tool."+fresh("x"), mcpserver.Start(w.t, mcpserver.Latest, mcpserver.Tool{Name: "find"})
			w.Want(w.t, 201, "PUT", "/v1/tools/"+id, object{"tool": object{"kind": "mcp", "config": object{"url": server.URL}}})
			return request{params: map[string]string{"tool_id": id}}
		},
		"POST /v1/tools/{tool_id}:check": func(w *world) request {
			id := "tool." + fresh("x")
			config := object{"url": new(a2aserver.Echo).Start(w.t), "max_data_classification": "internal"}
			w.Want(w.t, 201, "PUT", "/v1/tools/"+id, object{"tool": object{"kind": "a2a", "config": config}})
			return request{params: map[string]string{"tool_id": id}}
		},
		"POST /v1/tools:fetch":                     with(object{"fetch": object{"worker_id": "wrk_sample", "queue": "office", "max": 1, "wait_ms": 0, "holding": []string{}}}),
		"GET /v1/federation/runs/{run_id}":         done,
		"GET /v1/federation/runs/{run_id}/events":  done,
		"POST /v1/federation/runs/{run_id}:cancel": live,
		"POST /v1/federation/runs:forward": func(w *world) request {
			return request{body: object{"forward": object{
				"target_selector": object{"required_capabilities": []string{"events_stream"}},
				"run_request":     object{"agent_id": w.Agent, "input": object{"type": "text", "text": "hello"}},
			}}}
		},
		"POST /v1/federation/events:ingest": func(w *world) request {
			id := w.run("x")["run_id"]
			return request{body: object{"ingest": object{"source_stack_id": w.stack, "dedupe": object{"mode": "event_id"}}, "events": []any{object{"event": object{
				"event_id": fresh("evt"), "sequence": 99, "time": "2026-11-25T08:00:00Z", "type": "agentos.run.started", "tenant_id": w.ID, "agent_id": w.Agent,
				"run_id": id, "step_id": nil, "trace": object{"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "span_id": "b7ad6b7169203331"},
				"payload": object{"status": "running", "stack_id": w.stack, "attempt": 1},
			}}}}}
		},
	}
}

func catalogSamples() map[string]sample {
	agent := object{"agent": object{"name": "Echo", "description": "d", "version": "1", "status": "active", "model_ref": "tier:fast", "instructions": "i", "tool_ids": []string{"tool.echo"}}}
	tool := object{"tool": object{"kind": "http", "description": "d", "input_schema": object{"type": "object"}, "idempotent": true, "config": object{"url": "https://example.com/"}}}
	note := object{"value": object{"text": "a note"}, "metadata": object{"kind": "note"}}
	put := func(path, name string, body any) sample {
		return func(w *world) request {
			id := fresh("x")
			if name == "tool_id" {
				id = "tool." + id
			}
			w.need("PUT", path+id, body)
			return request{params: map[string]string{name: id, "ns": "notes"}}
		}
	}
	again := func(s sample, body any) sample {
		return func(w *world) request {
			r := s(w)
			r.body = body
			return r
		}
	}
	agents, tools, notes := put("/v1/agents/", "agent_id", agent), put("/v1/tools/", "tool_id", tool), put("/v1/memory/notes/", "key", note)
	return map[string]sample{
		"GET /v1/agents":                           nothing,
		"GET /v1/agents/{agent_id}":                agents,
		"PUT /v1/agents/{agent_id}":                again(agents, agent),
		"DELETE /v1/agents/{agent_id}":             agents,
		"GET /v1/agents/{agent_id}/revisions":      agents,
		"POST /v1/agents/{agent_id}:revert":        again(agents, object{"revert": object{"revision": 1}}),
		"GET /v1/tools":                            nothing,
		"GET /v1/tools/{tool_id}":                  tools,
		"PUT /v1/tools/{tool_id}":                  again(tools, tool),
		"DELETE /v1/tools/{tool_id}":               tools,
		"GET /v1/memory/{ns}/{key}":                notes,
		"PUT /v1/memory/{ns}/{key}":                again(notes, note),
		"GET /v1/memory/{ns}":                      notes,
		"POST /v1/memory/{ns}:batch":               again(notes, object{"changes": []any{object{"key": "other", "value": 1}}}),
		"GET /v1/memory/{ns}:status":               notes,
		"DELETE /v1/memory/{ns}/{key}":             notes,
		"POST /v1/memory/{ns}:search":              again(notes, object{"query": "note", "limit": 3, "filters": object{"kind": "note"}, "mode": "keyword"}),
		"GET /v1/federation/peers":                 nothing,
		"GET /v1/usage":                            func(w *world) request { w.run("x"); return request{query: "window=day&group_by=model"} },
		"GET /v1/admin/audit":                      func(*world) request { return request{query: "limit=5"} },
		"GET /v1/admin/audit/retention":            nothing,
		"PUT /v1/admin/audit/retention":            root(with(object{"audit_retention": object{"retention_ms": 31_557_600_000}})),
		"GET /v1/peer/info":                        nothing,
		"GET /v1/federation/peer":                  nothing,
		"GET /v1/peer/capabilities":                nothing,
		"GET /v1/admin/backends":                   nothing,
		"GET /v1/admin/prices":                     nothing,
		"PUT /v1/admin/prices":                     root(prices),
		"POST /v1/admin/backup":                    root(nothing),
		"GET /v1/admin/issuers":                    root(nothing),
		"GET /v1/sign-ins":                         nothing,
		"GET /v1/whoami":                           nothing,
		"POST /v1/admin/issuers:explain":           root(with(object{"token": "a.b.c"})),
		"GET /v1/admin/cluster":                    root(nothing),
		"GET /v1/federation/peerings":              root(nothing),
		"GET /v1/policy/rulesets":                  nothing,
		"GET /v1/models":                           nothing,
		"GET /v1/federation/routes":                nothing,
		"POST /v1/federation/peerings":             root(with(object{"ttl_seconds": 60})),
		"GET /v1/admin/tenants":                    root(func(*world) request { return request{query: "limit=2"} }),
		"POST /v1/admin/cluster/join-tokens":       root(with(object{"ttl_seconds": 60, "uses": 1})),
		"POST /v1/admin/cluster/join-secrets":      root(with(object{"nodes": []string{"stk_later"}})),
		"GET /v1/admin/cluster/secrets":            root(nothing),
		"GET /v1/admin/cluster/join-secrets":       root(nothing),
		"POST /v1/admin/cluster:rotate-gossip-key": root(nothing),
		"POST /v1/admin/cluster:rotate-ca":         root(with(object{"force": true})),
		"POST /v1/admin/cluster:retire-ca":         root(nothing),
		"POST /v1/admin/cluster:finalize":          root(nothing),
		"POST /v1/admin/postgres-copy:retry":       root(nothing),
		"POST /v1/admin/postgres-copy:release":     root(with(object{"runs": "refused"})),
		"GET /v1/federation/peer/capabilities":     nothing,
	}
}

const triggerSecret = "the-secret-of-the-sender"

// triggerSample puts a trigger, and returns the request that puts it again.
func triggerSample(w *world) request {
	id := fresh("sch")
	body := object{"schedule": object{
		"run_request": object{"agent_id": w.Agent, "input": object{"type": "text", "text": "x"}},
		"event":       object{"verify": "bearer", "secret": triggerSecret, "max_per_hour": 1000},
	}}

	w.need("PUT", "/v1/schedules/"+id, body)
	return request{params: map[string]string{"schedule_id": id}, body: body}
}

func scheduleSamples() map[string]sample {
	schedule := func(body bool) sample {
		return func(w *world) request {
			id := fresh("sch")
			v := object{"schedule": object{"run_request": object{"agent_id": w.Agent, "input": object{"type": "text", "text": "x"}}, "cron": "0 8 * * 1-5", "timezone": "Europe/Berlin", "overlap": "skip", "catch_up_ms": 1000}}
			w.need("PUT", "/v1/schedules/"+id, v)
			r := request{params: map[string]string{"schedule_id": id}}
			if body {
				r.body = v
			}
			return r
		}
	}
	return map[string]sample{
		"GET /v1/schedules": nothing, "GET /v1/schedules/{schedule_id}": schedule(false), "PUT /v1/schedules/{schedule_id}": schedule(true),
		"DELETE /v1/schedules/{schedule_id}": schedule(false), "POST /v1/schedules/{schedule_id}:pause": schedule(false),
		"POST /v1/schedules/{schedule_id}:resume": schedule(false),
		"POST /v1/schedules/{schedule_id}:trigger": func(w *world) request {
			return request{params: triggerSample(w).params, body: object{"event": object{"action": "opened"}}}
		},
		"POST /hooks/{tenant_id}/{schedule_id}": func(w *world) request {
			params := triggerSample(w).params
			params["tenant_id"] = w.ID
			return request{params: params, body: object{"action": "opened"}, as: w.As(triggerSecret)}
		},
	}
}

func fileSamples() map[string]sample {
	create := func(*world) request {
		return request{query: "name=notes.txt", body: "Two notes.", headers: []string{"Content-Type", "-", "Content-Type", "text/plain"}}
	}
	one := func(w *world) request {
		return request{params: map[string]string{"file_id": w.Want(w.t, 201, "POST", "/v1/files?name=notes.txt", "Two notes.").Str("file.file_id")}}
	}
	return map[string]sample{
		"POST /v1/files": create, "GET /v1/files": nothing,
		"GET /v1/files/{file_id}": one, "GET /v1/files/{file_id}/content": one, "DELETE /v1/files/{file_id}": one,
	}
}

func budgetSamples() map[string]sample {
	one := func(withBody bool) sample {
		return func(w *world) request {
			id := fresh("bdg")
			body := object{"budget": object{"per": "user", "id": id, "max_cost_usd": 5, "window": "day"}}
			w.need("PUT", "/v1/budgets/"+id, body)
			r := request{params: map[string]string{"budget_id": id}}
			if withBody {
				r.body = body
			}
			return r
		}
	}
	return map[string]sample{
		"GET /v1/budgets": nothing, "GET /v1/usage/budgets": nothing,
		"GET /v1/budgets/{budget_id}": one(false), "PUT /v1/budgets/{budget_id}": one(true), "DELETE /v1/budgets/{budget_id}": one(false),
	}
}

func webhookSamples() map[string]sample {
	body := object{"webhook": object{"url": "https://nobody.example/hook", "events": []string{"agentos.run.completed"}, "agent_ids": nil, "labels": object{}}}
	hook := func(body any) sample {
		return func(w *world) request {
			id := fresh("whk")
			w.need("PUT", "/v1/webhooks/"+id, object{"webhook": object{"url": "https://nobody.example/hook"}})
			return request{params: map[string]string{"webhook_id": id}, body: body}
		}
	}
	return map[string]sample{
		"GET /v1/webhooks":                         nothing,
		"GET /v1/webhooks/{webhook_id}":            hook(nil),
		"PUT /v1/webhooks/{webhook_id}":            hook(body),
		"DELETE /v1/webhooks/{webhook_id}":         hook(nil),
		"GET /v1/webhooks/{webhook_id}/deliveries": hook(nil),
		"POST /v1/webhooks/{webhook_id}:pause":     hook(nil),
		"POST /v1/webhooks/{webhook_id}:resume":    hook(nil),
		"POST /v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver": func(w *world) request {
			r := hook(nil)(w)
			w.run("x")
			if !harness.Poll(soon, 20*time.Millisecond, func() bool {
				r.params["delivery_id"] = w.Want(w.t, 200, "GET", "/v1/webhooks/"+r.params["webhook_id"]+"/deliveries", nil).Str("deliveries.0.delivery_id")
				return r.params["delivery_id"] != ""
			}) {
				w.t.Fatal("the webhook is told of nothing")
			}
			return r
		},
	}
}

// backupSamples use a target of their own, whose backups go to a directory of the test.
func backupSamples() map[string]sample {
	target := func(put bool) sample {
		return root(func(w *world) request {
			name, body := fresh("b"), object{"backup_target": object{"directory": w.t.TempDir(), "keep_last": 1}}
			w.Root.Want(w.t, 201, "PUT", "/v1/admin/backup-targets/"+name, body)
			w.after = append(w.after, func() { _, _ = w.Root.Try(w.t.Context(), "DELETE", "/v1/admin/backup-targets/"+name, nil) })
			r := request{params: map[string]string{"name": name}}
			if put {
				r.body = body
			}
			return r
		})
	}
	return map[string]sample{
		"GET /v1/admin/backup-targets":             root(nothing),
		"GET /v1/admin/backup-targets/{name}":      target(false),
		"PUT /v1/admin/backup-targets/{name}":      target(true),
		"DELETE /v1/admin/backup-targets/{name}":   target(false),
		"POST /v1/admin/backup-targets/{name}:run": target(false),
	}
}

func federationSamples() map[string]sample {
	route := object{"route": object{"match": object{"agent_id": "agt_nobodys", "labels": object{"team": "red"}}, "targets": []any{object{"organization": "globex", "weight": 3}, object{"local": true, "weight": 1}}, "lost_after_ms": 60000, "on_lost": "fail"}}
	routes := func(body any) sample {
		return func(w *world) request {
			id := fresh("rte")
			w.need("PUT", "/v1/federation/routes/"+id, route)
			return request{params: map[string]string{"route_id": id}, body: body}
		}
	}
	peer := func(w *world) request { return request{params: map[string]string{"stack_id": w.globex(w.t)}} }
	qualified := func(w *world) request {
		return request{params: map[string]string{"organization": "globex", "stack_id": w.globex(w.t)}}
	}
	peering := root(func(w *world) request { return request{params: map[string]string{"peering_id": w.peering}} })
	suspend := func(w *world) request {
		w.after = append(w.after, func() { w.Root.Want(w.t, 200, "POST", "/v1/federation/peerings/"+w.peering+":resume", nil) })
		return peering(w)
	}
	return map[string]sample{
		"POST /v1/federation/peerings/{peering_id}:check": root(func(w *world) request {
			return request{params: map[string]string{"peering_id": w.peering}, body: object{"local_tenant_id": "tnt_demo"}}
		}),
		"GET /v1/federation/peers/{organization}/{stack_id}":       qualified,
		"POST /v1/federation/peers/{organization}/{stack_id}:ping": qualified,

		"GET /v1/federation/routes/{route_id}":              routes(nil),
		"PUT /v1/federation/routes/{route_id}":              routes(route),
		"DELETE /v1/federation/routes/{route_id}":           routes(nil),
		"POST /v1/federation/routes:explain":                with(object{"run_request": object{"agent_id": "agt_sample_echo_v1"}}),
		"GET /v1/federation/peers/{stack_id}":               peer,
		"POST /v1/federation/peers/{stack_id}:ping":         peer,
		"GET /v1/federation/peerings/{peering_id}":          peering,
		"POST /v1/federation/peerings/{peering_id}:suspend": suspend,
		"POST /v1/federation/peerings/{peering_id}:resume":  suspend,
		"PUT /v1/federation/peerings/{peering_id}/exports": root(func(w *world) request {
			a := w.Root.Want(w.t, 200, "GET", "/v1/federation/peerings/"+w.peering, nil)
			return request{params: map[string]string{"peering_id": w.peering}, body: object{"exports": a.At("peering.exports")}}
		}),
		"PUT /v1/federation/peerings/{peering_id}/addresses": root(func(w *world) request {
			a := w.Root.Want(w.t, 200, "GET", "/v1/federation/peerings/"+w.peering, nil)
			return request{params: map[string]string{"peering_id": w.peering}, body: object{"addresses": a.At("peering.addresses")}}
		}),
		"POST /v1/federation/peerings/{peering_id}:reattach": root(func(w *world) request {
			a := w.Root.Want(w.t, 200, "GET", "/v1/federation/peerings/"+w.peering, nil)
			return request{params: map[string]string{"peering_id": w.peering}, body: object{"cluster_id": a.At("peering.cluster_id")}}
		}),
		"PUT /v1/federation/peerings/{peering_id}/ca": root(func(w *world) request {
			ca, err := os.ReadFile(filepath.Join(suite.Shared(w.t).Org(w.t, "globex").Nodes[0].DataDir, "trust", "ca.crt"))
			if err != nil {
				w.t.Fatal(err)
			}
			return request{params: map[string]string{"peering_id": w.peering}, body: object{"bundle": string(ca)}}
		}),
		"DELETE /v1/federation/peerings/{peering_id}": root(func(w *world) request {
			a := w.Root.Want(w.t, 201, "POST", "/v1/federation/peerings", object{"ttl_seconds": 60})
			return request{params: map[string]string{"peering_id": a.Str("peering.peering_id")}}
		}),
	}
}

// globex returns the stack id of the other organisation's node.
func (w *world) globex(tb testing.TB) string {
	tb.Helper()
	return suite.Shared(tb).Org(tb, "globex").Nodes[0].StackID
}

func adminSamples() map[string]sample {
	own := func(body any) sample {
		return func(w *world) request { return request{params: map[string]string{"id": w.ID}, body: body} }
	}
	other := func(w *world) request {
		a := w.Root.Want(w.t, 201, "POST", "/v1/admin/tenants", object{"tenant_create": object{"name": "another"}})
		return request{params: map[string]string{"id": a.Str("tenant.tenant_id")}}
	}
	issued := func(w *world) request {
		a := w.need("POST", "/v1/admin/tenants/"+w.ID+"/keys", object{"principal_id": "svc_a"})
		return request{params: map[string]string{"id": w.ID, "key_id": a.Str("key.key_id")}}
	}
	return map[string]sample{
		"POST /v1/admin/tenants": root(with(object{"tenant_create": object{
			"name": "Sales", "plan_tier": "standard", "entitlements": object{"model_tiers_allowed": []string{"fast"}},
			"quotas":   object{"runs": object{"max_concurrent_runs": 5}, "models": object{"token_budget": object{"window": "day", "max_tokens": 1000, "max_cost_usd": 1}}},
			"metadata": object{"tags": []string{"a"}, "billing_account": "b"},
		}})),
		"DELETE /v1/admin/tenants/{id}": root(func(w *world) request {
			r := other(w)
			w.Root.Want(w.t, 200, "POST", "/v1/admin/tenants/"+r.params["id"]+":disable", nil)
			return r
		}),
		"GET /v1/admin/tenants/{id}/export":                root(own(nil)),
		"GET /v1/admin/tenant-deletions":                   root(nothing),
		"GET /v1/admin/tenants/{id}":                       own(nil),
		"PATCH /v1/admin/tenants/{id}":                     own(object{"tenant_update": object{"name": "another name"}}),
		"POST /v1/admin/tenants/{id}:enable":               root(other),
		"POST /v1/admin/tenants/{id}:disable":              root(other),
		"GET /v1/admin/tenants/{id}/quotas":                own(nil),
		"PUT /v1/admin/tenants/{id}/quotas":                root(own(object{"quota_config": harness.UnlimitedQuotas()})),
		"POST /v1/admin/tenants/{id}/keys":                 own(object{"principal_id": "svc_a", "principal_type": "service", "roles": []string{"tenant_service"}, "scopes": []string{"runs:read"}, "policy_context": object{"data_classification": "internal"}}),
		"GET /v1/admin/tenants/{id}/keys":                  own(nil),
		"POST /v1/admin/tenants/{id}/keys/{key_id}:rotate": issued,
		"DELETE /v1/admin/tenants/{id}/keys/{key_id}":      issued,
		"DELETE /v1/admin/cluster/join-secrets/{secret_id}": root(func(w *world) request {
			a := w.Root.Want(w.t, 201, "POST", "/v1/admin/cluster/join-secrets", object{"nodes": []string{"stk_later"}})
			return request{params: map[string]string{"secret_id": a.Str("join_secret.secret_id")}}
		}),
		"POST /v1/admin/cluster/members/{stack_id}:drain":   root(member),
		"POST /v1/admin/cluster/members/{stack_id}:undrain": root(member),
		"DELETE /v1/admin/cluster/members/{stack_id}":       root(expect(409, member)),         // the only member; doors_test.go removes another
		"POST /v1/admin/cluster:transfer-leader":            root(expect(409, with(object{}))), // no other node; tests/cluster has three
	}
}

// issuerSamples trust an issuer on loopback. Each is deleted when its operation has been tested, so that no node asks for its keys for ever.
func issuerSamples() map[string]sample {
	sampled := func(put bool) sample {
		return root(func(w *world) request {
			id, v := strings.ReplaceAll(fresh("iss"), "_", "-"), object{"issuer": object{
				"url": issuer.Start(w.t).URL, "audiences": []string{"agentos"}, "login": object{"client_id": "agentos", "scopes": []string{"offline_access"}},
				"mcp": object{"url": "https://agentos.example.com/mcp", "scopes": []string{"agents"}},
				"rules": []object{{
					"name": "staff", "claims": object{"groups": []string{"staff"}}, "tenant_id": w.ID, "principal_claim": "sub", "principal_type": "user",
					"roles": []string{"tenant_user"}, "scopes": []string{"runs:read"}, "policy_context": object{"data_classification": "internal"},
				}},
			}}
			w.Root.Want(w.t, 201, "PUT", "/v1/admin/issuers/"+id, v)
			w.after = append(w.after, func() { _, _ = w.Root.Try(w.t.Context(), "DELETE", "/v1/admin/issuers/"+id, nil) })
			r := request{params: map[string]string{"issuer_id": id}}
			if put {
				r.body = v
			}
			return r
		})
	}
	return map[string]sample{
		"GET /.well-known/oauth-protected-resource/mcp": func(w *world) request {
			sampled(false)(w)
			return request{}
		},
		"GET /v1/admin/issuers/{issuer_id}": sampled(false), "PUT /v1/admin/issuers/{issuer_id}": sampled(true), "DELETE /v1/admin/issuers/{issuer_id}": sampled(false),
	}
}

// member selects the node itself.
func member(w *world) request {
	return request{params: map[string]string{"stack_id": w.stack}}
}

// foreign returns path parameters that refer to something that doesn't exist.
func foreign(params map[string]string) map[string]string {
	out := map[string]string{}
	for name := range params {
		out[name] = "nothing_" + strings.ToLower(name)
		if name == "tool_id" {
			out[name] = "tool.nothing"
		}
	}
	return out
}
