package conformance_test

import "github.com/nexixai/agentos/tests/harness"

func grantBody() object {
	return object{"grant": object{"offers": []any{object{"agent_id": "agt_sold", "terms": object{"per_run_usd": 0.02}}}}}
}

func offerSamples() map[string]sample {
	// The grants are restored afterwards, because other tests share the deployment.
	newOffer := func(w *world) object {
		peering := "/v1/federation/peerings/" + w.peering
		exports := w.Root.Want(w.t, 200, "GET", peering, nil).At("peering.exports")
		w.after = append(w.after, func() { w.Root.Want(w.t, 200, "PUT", peering+"/exports", object{"exports": exports}) })
		return object{"offer": object{
			"tenant_id": w.ID, "agent_id": fresh("agt"), "model_ref": "tier:fast", "organization": "globex", "journal": "full",
		}}
	}
	offered := root(func(w *world) request {
		added := w.Root.Want(w.t, 201, "POST", "/v1/federation/offers", newOffer(w))
		return request{params: map[string]string{"offer_id": added.Str("offer.offer_id")}}
	})
	seeded := func(params map[string]string, body any) sample {
		return func(w *world) request {
			d := suite.Shared(w.t)
			return request{as: d.Client(d.Key(w.t, "tnt_demo", "tenant_admin")), params: params, body: body}
		}
	}
	// A grant has a tenant of its own, and is deleted afterwards.
	granted := func(body any) sample {
		return func(w *world) request {
			seller := harness.NewTenant(w.t, w.Root, nil)
			admin := seller.Issue(w.t, "svc_ci", []string{"platform_admin"}, []string{"tenants:admin", "grants:write", "agents:write"})
			admin.Want(w.t, 201, "PUT", "/v1/agents/agt_sold", object{"agent": object{}})

			path := "/v1/federation/grants/globex/" + seller.ID
			admin.Want(w.t, 201, "PUT", path, grantBody())
			w.after = append(w.after, func() { admin.Do(w.t, "DELETE", path, nil) })
			return request{as: admin, params: map[string]string{"organization": "globex", "partner_tenant_id": seller.ID}, body: body}
		}
	}
	const grant = "/v1/federation/grants/{organization}/{partner_tenant_id}"
	translator := map[string]string{"organization": "globex", "agent_id": "agt_globex_translator_v1"}
	return map[string]sample{
		"POST /v1/federation/offers":                                root(func(w *world) request { return request{body: newOffer(w)} }),
		"GET /v1/federation/offers":                                 root(nothing),
		"GET /v1/federation/offers/{offer_id}":                      offered,
		"DELETE /v1/federation/offers/{offer_id}":                   offered,
		"GET /v1/federation/grants":                                 nothing,
		"GET " + grant:                                              granted(nil),
		"PUT " + grant:                                              granted(grantBody()),
		"POST " + grant + ":plan":                                   granted(grantBody()),
		"DELETE " + grant:                                           granted(nil),
		"GET /v1/federation/catalog":                                seeded(nil, nil),
		"GET /v1/federation/catalog/{organization}/{agent_id}":      seeded(translator, nil),
		"POST /v1/federation/catalog/{organization}/{agent_id}:use": seeded(translator, object{"use": object{"as_tool": "tool.translate"}}),
	}
}
