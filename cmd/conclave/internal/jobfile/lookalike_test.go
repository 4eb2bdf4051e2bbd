package jobfile

import (
	"io"
	"strings"
	"testing"
)

// Valid tables that resemble invalid ones are accepted.
func TestValidLookalikes(t *testing.T) {
	checkFiles(t, map[string]example{
		"years":              {"a.csv", "2024,2025\n2010,7\n", `{"2024":"2010","2025":"7"}`},
		"years backward":     {"a.csv", "2025,2024\n1,2\n", `{"2025":"1","2024":"2"}`},
		"dates":              {"a.csv", "2024-01-01,2024-02\n5,6\n", `{"2024-01-01":"5","2024-02":"6"}`},
		"numbers":            {"a.csv", "1,2\nx,y\n", `{"1":"x","2":"y"}`},
		"named Total":        {"a.csv", "a,b\nShell,\nTotal,\n", `{"a":"Shell","b":""} {"a":"Total","b":""}`},
		"not a sum":          {"a.csv", "a,b,c\nmax,4,\ntotal,5,\n", `{"a":"max","b":"4","c":""} {"a":"total","b":"5","c":""}`},
		"quoted semicolons":  {"a.csv", "\na\n\"x;y\"\n\n\n\"z;\nz\"\n\"w|w\"", `{"a":"x;y"} {"a":"z;\nz"} {"a":"w|w"}`},
		"URLs":               {"a.csv", "a\nhttp://a/;s=1\nhttp://b/;s=2\n", `{"a":"http://a/;s=1"} {"a":"http://b/;s=2"}`},
		"word above numbers": {"a.csv", "a,b\nx,XL\ny,42\nz,44\n", `{"a":"x","b":"XL"} {"a":"y","b":"42"} {"a":"z","b":"44"}`},
		"common name":        {"a.csv", "Host\nlocalhost\n10.0.0.1\n10.0.0.2\n", `{"Host":"localhost"} {"Host":"10.0.0.1"} {"Host":"10.0.0.2"}`},
		"gap below the name": {"a.csv", "name\n\nAda\nBo\n", `{"name":"Ada"} {"name":"Bo"}`},
		"lines in a value":   {"a.csv", "A,B\n\"x\ny\",1\nc,big\nd,4\n", `{"A":"x\ny","B":"1"} {"A":"c","B":"big"} {"A":"d","B":"4"}`},
		"CSV named TSV":      {"a.tsv", "a,b\n1,x\n", `{"a":"1","b":"x"}`},
		"short rows":         {"a.csv", "a,b,c\n1,2\n3,4,5\n6,7\n", `{"a":"1","b":"2"} {"a":"3","b":"4","c":"5"} {"a":"6","b":"7"}`},
		"short at the end":   {"a.csv", "a,b,c\nx,y,z\nu,v\nw,x\n", `{"a":"x","b":"y","c":"z"} {"a":"u","b":"v"} {"a":"w","b":"x"}`},
		"all short":          {"a.csv", "a,b,c\n1,2\n3,4\n", `{"a":"1","b":"2"} {"a":"3","b":"4"}`},
		"settings":           {"a.csv", "key,value\nhost,db\nport,80\nttl,3\n", `{"key":"host","value":"db"} {"key":"port","value":"80"} {"key":"ttl","value":"3"}`},
		"years after a name": {"a.csv", "Region,2025\nEU,2010\n", `{"Region":"EU","2025":"2010"}`},
		"sizes":              {"a.csv", "Model,36,38\nShirt,5,6\n", `{"Model":"Shirt","36":"5","38":"6"}`},
		"percentile":         {"a.csv", "Host,0.99\ndb,1.5\n", `{"Host":"db","0.99":"1.5"}`},
		"date above a count": {"a.csv", "Page,2026-03-04\nhome,7\n", `{"Page":"home","2026-03-04":"7"}`},
		"names with digits":  {"a.csv", "line1,Q1\nFlat 2,H1\n", `{"line1":"Flat 2","Q1":"H1"}`},
		"optional column":    {"a.tsv", "a\tb\n1\n2\ty", `{"a":"1"} {"a":"2","b":"y"}`},
	})
}

func TestInvalidLookalikes(t *testing.T) {
	checkFiles(t, map[string]example{
		"dates, no header":      {"a.csv", "2024-01-01,2024-01-05\n2024-02-01,2024-02-03\n", `error: line 1: "2024-01-01" looks like a value`},
		"codes, no header":      {"a.csv", "A-999,red\nA-1000,blue\n", `error: line 1: "A-999" looks like a value`},
		"addresses, no header":  {"a.csv", "Ada,ada@example.com\nBo,bo@example.com\n", `error: line 1: "ada@example.com" looks like a value`},
		"UUIDs, no header":      {"a.csv", "6f1c2a9e-0b1d-4c55-9a77-2d0e8f3b4c11\nAA1C2A9E-0B1D-4C55-9A77-2D0E8F3B4C12\n", `error: line 1: "6f1c2a9e-0b1d-4c55-9a77-2d0e8f3b4c11" looks like a value`},
		"URLs, no header":       {"a.tsv", "Home\thttp://a/\nHelp\thttps://b/\n", `error: line 1: "http://a/" looks like a value`},
		"times, no header":      {"a.csv", "Ada,2026-03-04T10:00:00Z\nBo,2026-03-05\n", `error: line 1: "2026-03-04T10:00:00Z" looks like a value`},
		"amounts, no header":    {"a.csv", "Tea;2,50\nCake;4\n", `error: line 1: "2,50" looks like a value`},
		"ID like a year":        {"a.csv", "2024,Ada\n17,Bo\n", `error: line 1: "2024" looks like a value`},
		"one row, no header":    {"a.csv", "1,Ada\n", `error: line 1: "1" looks like a value`},
		"date as a title":       {"a.csv", "2024-05-01\nname\nAda\n", `error: line 1: "2024-05-01" looks like a value`},
		"sum":                   {"a.csv", "a,b,c\nx,,1.5\ny,,2\nTotal,,3.5\n", "error: line 4: looks like a row of totals"},
		"sum in a full row":     {"a.csv", "name,amount\nada,3\nbob,4\nTotal,7\n", "error: line 4: looks like a row of totals"},
		"sparse total":          {"a.csv", "a,b,c\nx,u,$1\ny,v,$2\nTotal,,$3\n", "error: line 4: looks like a row of totals"},
		"gaps, semicolons":      {"a.csv", "Orders\n\n\na;b\n\n\n1;x\n", "error: line 7: contains ';'"},
		"title above URLs":      {"a.csv", "Links\nurl;n\nhttp://a/;1\n", "error: line 3: contains ';'"},
		"lower-case title":      {"a.csv", "guests\nemail\na@b.c\nd@e.f\n", "error: line 1: looks like a title"},
		"only the last short":   {"a.csv", "a,b,c\n1,2,3\n4,5\n", "error: line 3: has only 2 of the 3"},
		"short and cut off":     {"a.csv", "a,b,c\n1,2\n3,4,5\n6,7", "error: line 4: has only 2 of the 3"},
		"footer":                {"a.csv", "a,b\n1,x\nExported\nby Ada\n", "error: line 3: has only 1 of the 2"},
		"comment between rows":  {"a.csv", "a,b\n1,x\n# more\n2,y\n", "error: line 3: has only 1 of the 2"},
		"footer below a gap":    {"a.csv", "a,b,c\n1,2,3\n\nBy,Ada\nYear,2027\n", "error: line 4: has only 2 of the 3"},
		"wider title":           {"a.csv", "Orders,May,all\na,b\nx,y\n", "error: line 2: has only 2 of the 3"},
		"title, decimal commas": {"a.csv", "Orders, May\na;b\n1,5;x\n", "error: line 2: has only 1 of the 2"},
		"only a row number":     {"a.csv", ",a\n0\n1,x\n", "error: line 2: has only 1 of the 2"},
		"short, with quotes":    {"a.tsv", "a\tb\n0\n1\t\"x\ny\"\n2\tz\n", "error: line 3: the quotes may"},
	})
}

func TestShortRowsAreReported(t *testing.T) {
	const text = "a,b\n1,x\n2\n3\n4,y\n"
	if report, err := Check("a.csv", Layout{}, func() io.Reader { return strings.NewReader(text) }); err != nil || report.ShortLine != 3 {
		t.Errorf("got %+v, %v; want line 3", report, err)
	}
	if got := stream("a.csv", Layout{}, strings.NewReader(text)); !matches(got, `{"a":"1","b":"x"} error: line 3: has only 1 of the 2`) {
		t.Errorf("a pipe cannot look ahead, but got %s", got)
	}
}
