package console

import "github.com/nexixai/agentos/api/client"

// offersView is the view of offers.html.
type offersView struct {
	Offers []client.Offer
	Pages  paging
}

// listOffers shows what the reader's tenant offers to partners, or all tenants to an operator.
func (q *request) listOffers() error {
	page, err := q.api.Offers().Page(q.r.Context(), q.query("cursor"), 0)
	if err != nil {
		return err
	}
	return q.show("offers.html", "Offers", offersView{page.Items, q.paging("offers", page.Next)})
}

// removeOffer withdraws an offer.
func (q *request) removeOffer() error {
	if err := q.api.RemoveOffer(q.r.Context(), q.r.PathValue("offer_id")); err != nil {
		return q.again(err, Root+"offers", (*request).listOffers)
	}
	return q.after(done{Text: "The offer was removed."}, Root+"offers", (*request).listOffers)
}
