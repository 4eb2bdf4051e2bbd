package conclave

import (
	"context"
	"iter"

	"github.com/conclavehq/conclave/internal/procedures"
)

// pageSize is the number of entries in a page of a listing.
const pageSize = 1000

// pages iterates over a listing, page by page. request returns the request for what follows
// an item, which is nil for the first page.
func pages[Req procedures.Message, Page interface {
	procedures.Message
	GetMore() bool
}, Item, T any](ctx context.Context, c *Client, m procedures.Procedure[Req, Page], request func(last *Item) Req,
	items func(Page) []*Item, translate func(*Item) T, op string, args ...any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var last *Item
		for {
			res, err := read(ctx, c, m, request(last))
			if err != nil {
				var none T
				yield(none, withOp(err, op, args...))
				return
			}
			for _, last = range items(res) {
				if !yield(translate(last), nil) {
					return
				}
			}
			if !res.GetMore() {
				return
			}
		}
	}
}
