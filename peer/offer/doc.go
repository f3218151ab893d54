// Package offer shares agents between organisations. A Seller stores this cluster's offers together
// with the grants that they need, and describes them to partners. A Catalog shows a tenant what
// partners offer to it, and turns an offer into a route with accepted terms.
//
// The records are in package registry, whose commands keep them consistent with the peerings. Package
// forward compares the terms when a run arrives.
package offer
