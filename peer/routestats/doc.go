// Package routestats reports how the targets of a tenant's routes are doing: their states, and the results
// of their newest runs.
//
// The figures are computed from the stored runs on request. They therefore cover all members, follow
// retention and erasure, and add nothing to the path of a run. A forwarded run names its route. A run that
// was executed in this cluster doesn't, so it counts for the route that matches it now.
package routestats
