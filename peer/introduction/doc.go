// Package introduction lets organisations find each other through a common partner.
//
// An organisation gives its signed card to a partner, the introducer, which passes it on to its other
// partners. Each of the two steps needs an operator's consent. Whoever sees a card can request a
// peering: the introducer relays an invitation that only the card's owner can redeem.
//
// DESIGN.md says what an introducer can and can't do.
package introduction
