// Package replay is the command "agents replay". It repeats an agent's recent runs, one at a time, and
// reports how each result differs: as replays, which call no tool, or as ordinary runs at a partner.
//
// It uses only the public API. The node keeps a replay from having effects; package runcompare selects
// and compares the runs; this package keeps the total cost within --max-cost.
package replay
