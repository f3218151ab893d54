// Package trigger turns the webhooks of other systems into run requests. It verifies a delivery,
// identifies its event, and limits how many runs the events start. It stores nothing: a trigger is
// a schedule, and package schedule creates its runs.
//
// Anybody can send a delivery, so nothing is parsed, counted or remembered before it is verified.
// In particular, failures never block an address, which the real sender may share behind a proxy.
package trigger
