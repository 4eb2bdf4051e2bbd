package core

// PageDefault is the number of entries of a page if the caller sets no limit; PageLimit
// is the most that a page has.
const (
	PageDefault = 100
	PageLimit   = 10_000
)

// Page counts the entries of one page of a listing.
type Page struct{ Left int32 }

// NewPage returns a page for a caller's limit.
func NewPage(limit int32) *Page {
	if limit <= 0 {
		limit = PageDefault
	}
	return &Page{Left: min(limit, PageLimit)}
}

// Reserve reserves room for one entry. It returns false if the page is full.
func (p *Page) Reserve() bool {
	p.Left--
	return p.Left >= 0
}
