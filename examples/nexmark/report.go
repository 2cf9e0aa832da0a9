package nexmark

// Counts has a count for each Class of prices, and one at AllPrices.
type Counts [4]int64

// AllPrices is the place of the total in Counts.
const AllPrices = 3

// Report is a result of q15 and q16: the bids of a day, and how many bidders and auctions they had.
type Report struct {
	Day            string `json:"bid_day"`
	Channel        string `json:"channel,omitzero"`
	LastMinute     string `json:"last_minute,omitzero"`
	LowBids        int64  `json:"low_bids"`
	MiddleBids     int64  `json:"middle_bids"`
	HighBids       int64  `json:"high_bids"`
	Bids           int64  `json:"bids"`
	LowBidders     int64  `json:"low_bidders"`
	MiddleBidders  int64  `json:"middle_bidders"`
	HighBidders    int64  `json:"high_bidders"`
	Bidders        int64  `json:"bidders"`
	LowAuctions    int64  `json:"low_auctions"`
	MiddleAuctions int64  `json:"middle_auctions"`
	HighAuctions   int64  `json:"high_auctions"`
	Auctions       int64  `json:"auctions"`
}

// NewReport gives the counts their names.
func NewReport(day string, bids, bidders, auctions Counts) Report {
	return Report{
		Day:     day,
		LowBids: bids[0], MiddleBids: bids[1], HighBids: bids[2], Bids: bids[3],
		LowBidders: bidders[0], MiddleBidders: bidders[1], HighBidders: bidders[2], Bidders: bidders[3],
		LowAuctions: auctions[0], MiddleAuctions: auctions[1], HighAuctions: auctions[2], Auctions: auctions[3],
	}
}
