// Package local lets one tenant buy from another of the same cluster, over the forwarding path and the
// ledger that serve other organisations.
//
// Each pair of a seller and a buyer has a local peering (registry.LocalParties), and with it its own
// grant, budget, offers, ledger and hold on priced runs. So what a run decodes doesn't grow with the
// number of customers, and a signed statement never has to be filtered.
//
// A node calls its own federation handler in process. There is no connection, certificate or token: the
// caller's identity is a value of the request's context, which no request from the network can have.
package local
