package jobfile

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"unicode/utf16"
)

// stream returns the jobs of a pipe, and then its error.
func stream(name string, layout Layout, in io.Reader) string {
	var got []string
	for job, err := range Jobs(name, layout, in) {
		if err != nil {
			job.Body = []byte("error: " + err.Error())
		}
		got = append(got, string(job.Body))
	}
	return strings.Join(got, " ")
}

// file returns the jobs of a regular file, or its error.
func file(name string, layout Layout, text string) string {
	report, err := Check(name, layout, func() io.Reader { return strings.NewReader(text) })
	if err != nil {
		return "error: " + err.Error()
	}
	return stream(name, report.Layout, strings.NewReader(text))
}

// matches compares jobs exactly, and an error by its start.
func matches(got, want string) bool {
	return got == want || strings.Contains(want, "error: ") && strings.HasPrefix(got, want)
}

func utf16le(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

type example struct{ name, text, want string }

func checkFiles(t *testing.T, examples map[string]example) {
	t.Helper()
	for title, e := range examples {
		if got := file(e.name, Layout{}, e.text); !matches(got, e.want) {
			t.Errorf("%s:\n got %.300s\nwant %.300s", title, got, e.want)
		}
	}
}

func TestTablesAsPeopleSaveThem(t *testing.T) {
	const want = `{"name":"Ann & Bo","city":"Köln"} {"name":"C,D","city":"a\nb"}`
	const two = `{"a":"1","b":"x"} {"a":"2","b":"y"}`
	checkFiles(t, map[string]example{
		"plain":               {"a.csv", "name,city\nAnn & Bo,Köln\n\"C,D\",\"a\nb\"\n", want},
		"Windows":             {"a.CSV", "\ufeffname,city\r\nAnn & Bo,Köln\r\n\"C,D\",\"a\r\nb\"\r\n,\r\n", want},
		"CR":                  {"a.csv", "name,city\rAnn & Bo,Köln\r\"C,D\",\"a\rb\"\r", want},
		"semicolons":          {"a.csv", "name;city\nAnn & Bo;Köln\nC,D;\"a\nb\"\n", want},
		"pipes":               {"a.csv", "name|city\nAnn & Bo|Köln\nC,D|\"a\nb\"\n", want},
		"sep line":            {"a.csv", "sep=;\r\nname;city\r\nAnn & Bo;Köln\r\nC,D;\"a\nb\"", want},
		"quoted sep line":     {"a.csv", "\"sep=:\"\na:b\n1:x\n2:y\n", two},
		"tabs":                {"a.tsv", "name\tcity\nAnn & Bo\tKöln\nC,D\t\"a\nb\"\n", want},
		"UTF-16":              {"a.csv", utf16le("name,city\r\nAnn & Bo,Köln\r\n\"C,D\",\"a\nb\""), want},
		"UTF-16 pairs":        {"a.csv", utf16le("a\n😀\n"), `{"a":"😀"}`},
		"typed":               {"a.csv", "name, city\nAnn & Bo, Köln\n   \n\"C,D\", \"a\nb\"\n", want},
		"spaces are text":     {"a.csv", "a,b\n1, x \n", `{"a":"1","b":" x "}`},
		"blank rows":          {"a.csv", "\n;\n \na;b\n\n1;x\n;\n\"\";\"\"\n2;y\n\n", two},
		"doubled CR":          {"a.csv", "a,b\r\r\n1,x\r\r\n2,y\r\r\n", two},
		"trailing separators": {"a.csv", "a,b,,\n1,x,,\n2,y\n", two},
		"only in rows":        {"a.csv", "a,b\n1,x,\n2,y, \n", two},
		"empty columns":       {"a.csv", ",a,,b\n,1,,x\n,2,,y\n", two},
		"pandas":              {"a.csv", ",a,b\n0,1,x\n7,2,y\n", `{"":"0","a":"1","b":"x"} {"":"7","a":"2","b":"y"}`},
		"R":                   {"a.csv", "\"\",\"a\",\"b\"\n\"1\",1,\"x\"\n\"2\",2,\"y\"\n", `{"":"1","a":"1","b":"x"} {"":"2","a":"2","b":"y"}`},
		"pandas with tabs":    {"a.tsv", "\ta\tb\n0\t1\tx\n1\t2\ty\n", `{"":"0","a":"1","b":"x"} {"":"1","a":"2","b":"y"}`},
		"numbered columns":    {"a.csv", "0,1\na,b\n", `{"0":"a","1":"b"}`},
		"number sign":         {"a.csv", "#,name\n1,Ada\n2,Bo\n", `{"#":"1","name":"Ada"} {"#":"2","name":"Bo"}`},
		"comma in a name":     {"a.csv", "\r\nPrice, EUR;name\r\n1,50;Ada\r\n", `{"Price, EUR":"1,50","name":"Ada"}`},
		"semicolon in a name": {"a.csv", "a;b,c\n1,2\n", `{"a;b":"1","c":"2"}`},
		"quoted name":         {"a.csv", "\"Name, first\";\"age\"\nAda;1\n", `{"Name, first":"Ada","age":"1"}`},
		"prose":               {"a.csv", "name,note\nAda,a;b\nBo,c\n", `{"name":"Ada","note":"a;b"} {"name":"Bo","note":"c"}`},
		"one column":          {"a.csv", "note\na;b\nc\nd\n", `{"note":"a;b"} {"note":"c"} {"note":"d"}`},
		"one column of a TSV": {"a.tsv", "name\nDoe, J\nRoe, R\n", `{"name":"Doe, J"} {"name":"Roe, R"}`},
		"missing value":       {"a.csv", "a,b\nx,n/a\ny,1\nz,2\n", `{"a":"x","b":"n/a"} {"a":"y","b":"1"} {"a":"z","b":"2"}`},
		"a value named total": {"a.csv", "a,b\nmean,2\ntotal,5\n", `{"a":"mean","b":"2"} {"a":"total","b":"5"}`},
		"only names":          {"a.csv", "a,b\n", ""},
		"empty":               {"a.csv", "\n,\n", ""},
	})
}

func TestInvalidTables(t *testing.T) {
	checkFiles(t, map[string]example{
		"cut off":               {"a.csv", "a,b,c\n1,2,3\n4,5", "error: line 3: has only 2 of the 3 columns in line 1"},
		"cut off in quotes":     {"a.csv", "sep=,\na,b\n1,x\n2,\"y\nz", "error: line 4: a quoted value is not terminated"},
		"short row":             {"a.tsv", "a\tb\tc\n1\n2\ty\tz\n", "error: line 2: has only 1 of the 3 columns"},
		"long row":              {"a.csv", "\na,b\n1,x\n2,y,z\n", "error: line 4: column 3 has a value, but no name in line 2"},
		"late long row":         {"a.csv", "a, EUR;b\n1;x\n2;y;z\n", "error: line 3: column 3 has a value"},
		"unnamed column":        {"a.csv", "a,,b\n1,Ada,2\n", "error: line 2: column 2 has a value, but no name in line 1"},
		"unnamed ZIP codes":     {"a.csv", ",a\n90210,x\n02134,y\n", `{"":"90210","a":"x"} {"":"02134","a":"y"}`},
		"duplicate":             {"a.csv", "\na,b, a\n1,2,3\n", `error: line 2: two columns have the name "a"`},
		"concatenated":          {"a.csv", "\ufeffa,b\n1,x\n\ufeffa,b\n2,y\n", "error: line 3: repeats the column names"},
		"no header":             {"a.csv", "1,ada@example.com\n2,bo@example.com\n", `error: line 1: "1" looks like a value`},
		"bare quote":            {"a.csv", "a,b\n1,27\" wide\n", "error: line 2: a value that is not quoted contains a quote"},
		"Latin-1":               {"a.csv", "a\nK\xf6ln\n", "error: line 2: not UTF-8"},
		"Latin-1 name":          {"a.csv", "Stra\xdfe\nx\n", "error: line 1: not UTF-8"},
		"UTF-16 without a mark": {"a.csv", utf16le("a\nx\n")[2:], "error: line 1: contains a NUL byte"},
		"UTF-32":                {"a.csv", "\xff\xfe\x00\x00a\x00\x00\x00\n\x00\x00\x00", "error: line 1: contains a NUL byte"},
		"workbook":              {"a.csv", "PK\x03\x04\x14", "error: it is a workbook"},
		"large":                 {"a.csv", "a\n" + strings.Repeat("x", maxBody), "error: line 2: the job has 1048584 bytes"},
		"endless value":         {"a.csv", "a\n\"" + strings.Repeat("x\n", maxSource), "error: line 2: too long"},
		"commas in a TSV":       {"a.tsv", "a, b\n1, x\n", "error: line 2: contains ','"},
		"comment":               {"a.tsv", "# exported\nid\temail\n1\ta@b.c\n", "error: line 2: column 2 has a value, but no name in line 1; if the column names are in another line, set --header-line"},
		"padded title":          {"a.csv", "Orders,\n,\na,b\n1,x\n", "error: line 3: column 2 has a value, but no name in line 1"},
		"title, semicolons":     {"a.csv", "Orders\na;b\n1;x\n", "error: line 3: contains ';'"},
		"title with a comma":    {"a.csv", "Orders, May\na;b\n1;x\n", "error: line 2: has only 1 of the 2 columns"},
		"title of equal width":  {"a.csv", "Orders, May\na,b\n1,x\n2,y\n", "error: line 1: looks like a title, with the column names in line 2"},
		"preamble":              {"a.csv", "Report,Orders\nYear,2027\n\na,b\n1,x\n", "error: line 1: looks like a title, with the column names in line 4"},
		"title, one column":     {"a.csv", "Guests\n\nname\nAda\n", "error: line 1: looks like a title"},
		"code fence":            {"a.csv", "```csv\nemail\na@b.c\n```\n", "error: line 1: looks like a title"},
		"totals":                {"a.csv", "a,b\n1,2\n2,3\nTotal,5\n", "error: line 4: looks like a row of totals"},
		"comment, one column":   {"a.tsv", "# guests\nname\nAda\n", "error: line 1: looks like a title"},
	})
}

func TestQuotesBetweenTabs(t *testing.T) {
	checkFiles(t, map[string]example{
		"inches":        {"a.tsv", "a\tb\n1\t27\" wide\n", `{"a":"1","b":"27\" wide"}`},
		"speech":        {"a.tsv", "a\tb\n1\t\"Hi\" she said\n", `{"a":"1","b":"\"Hi\" she said"}`},
		"stray pair":    {"a.tsv", "a\tb\n1\t\"x\n2\ty\n3\tz\"\n", `{"a":"1","b":"\"x"} {"a":"2","b":"y"} {"a":"3","b":"z\""}`},
		"title":         {"a.tsv", "a\tb\n1\t\"Hamlet\"\n2\tx\n", `{"a":"1","b":"\"Hamlet\""} {"a":"2","b":"x"}`},
		"JSON":          {"a.tsv", "a\tb\n1\t{\"k\":\"\"}\n", `{"a":"1","b":"{\"k\":\"\"}"}`},
		"spreadsheet":   {"a.tsv", "a\tb\n1\t\"27\"\" wide\"\n2\t\"x,y\"\n", `{"a":"1","b":"27\" wide"} {"a":"2","b":"x,y"}`},
		"quoted tab":    {"a.tsv", "a\tb\n1\t\"x\ty\"\n", `{"a":"1","b":"x\ty"}`},
		"all quoted":    {"a.tsv", "\"a\"\t\"b\"\n\"1\"\t\"x\"\n", `{"a":"1","b":"x"}`},
		"named CSV":     {"a.csv", "a\tb\n1\t\"x,y\"\n", `{"a":"1","b":"x,y"}`},
		"quoted comma":  {"a.tsv", "a\tb\n1\tx\n2\t\"x,y\"\n", "error: line 3: the quotes may enclose a value or be part of it"},
		"quoted column": {"a.tsv", "a\tb\n1\t\"x\"\n2\t\"y\"\n", "error: line 2: the quotes may"},
		"cut off":       {"a.tsv", "a\tb\n1\t\"27\"\" wide\"\n2\t\"x", "error: line 2: the quotes may"},
		"one column":    {"a.tsv", "a\n\"x\ny\"\n", "error: line 2: the quotes may"},
	})
}

// A layout settles what is ambiguous.
func TestLayout(t *testing.T) {
	for _, e := range []struct {
		layout Layout
		example
	}{
		{Layout{HeaderLine: 3}, example{"a.csv", "Orders, \"May\n\na;b\n1;x\n", `{"a":"1","b":"x"}`}},
		{Layout{HeaderLine: 1}, example{"a.csv", "2026,2027\n1,2\n", `{"2026":"1","2027":"2"}`}},
		{Layout{HeaderLine: 1}, example{"a.csv", "a\nx\n1\n2\n", `{"a":"x"} {"a":"1"} {"a":"2"}`}},
		{Layout{HeaderLine: 2}, example{"a.csv", "a\n\nb\n", "error: line 2: there are no column names"}},
		{Layout{HeaderLine: 9}, example{"a.csv", "a\nb\n", "error: line 9: the file ends"}},
		{Layout{Separator: ','}, example{"a.csv", "a\nx;y\nz;z\n", `{"a":"x;y"} {"a":"z;z"}`}},
		{Layout{Separator: ':'}, example{"-", "a:b\n1:x\n", `{"a":"1","b":"x"}`}},
		{Layout{Quotes: QuotesCSV}, example{"a.tsv", "a\tb\n1\t\"x,y\"\n", `{"a":"1","b":"x,y"}`}},
		{Layout{Quotes: QuotesText}, example{"a.tsv", "a\tb\n1\t\"x,y\"\n", `{"a":"1","b":"\"x,y\""}`}},
		{Layout{Quotes: QuotesText}, example{"a.csv", "a,b\n1,27\"\n", `{"a":"1","b":"27\""}`}},
	} {
		for _, got := range []string{file(e.name, e.layout, e.text), stream(e.name, e.layout, strings.NewReader(e.text))} {
			if !matches(got, e.want) {
				t.Errorf("%q with %+v:\n got %s\nwant %s", e.text, e.layout, got, e.want)
			}
		}
	}
}

func TestLinesAndJSON(t *testing.T) {
	checkFiles(t, map[string]example{
		"lines":        {"a.txt", "\ufeffone\r\n \r\n\ttwo \r\r\n\ufeffthree", "one \ttwo  three"},
		"CR":           {"a.txt", "one\rtwo\r", "error: line 1: contains a carriage return"},
		"P":            {"a.txt", "P", "P"},
		"NUL":          {"a.txt", "one\ntwo\x00three\x00", "error: line 2: contains a NUL byte"},
		"long line":    {"a.txt", "a\n" + strings.Repeat("x", 5<<20), "error: line 2: too long"},
		"compressed":   {"a.ndjson.gz", "\x1f\x8b\x08", "error: it is compressed"},
		"JSON lines":   {"a.ndjson", " {\"a\":1}\r\n\n[2]\n", `{"a":1} [2]`},
		"Latin-1 line": {"a.ndjson", "{\"a\":\"K\xf6ln\"}\n", "error: line 1: not UTF-8"},
		"cut off line": {"a.jsonl", "{\"a\":1}\n{\"a\":\n", "error: line 2: invalid JSON"},
		"list":         {"a.json", "\ufeff[\r\n {\"n\": 1},\r\n {\"n\": 2}\r\n]\r\n", `{"n":1} {"n":2}`},
		"values":       {"a.json", "{\n  \"n\": 1\n}\n{\"n\":2}\n", `{"n":1} {"n":2}`},
		"empty":        {"a.json", " \n", ""},
		"cut off list": {"a.json", "\n[{\"n\":1},\n{\"n\"", "error: line 3: unterminated JSON value or array"},
		"open list":    {"a.json", "[{\"n\":1}", "error: line 1: unterminated JSON value or array"},
		"two lists":    {"a.json", "[{\"n\":1}]\n[{\"n\":2}]", "error: line 2: unexpected data after the JSON array"},
		"cut off tail": {"a.json", "[1]\n\"x", "error: line 2: unterminated JSON value or array"},
		"Latin-1":      {"a.json", "[\r\n1,\r\n\"K\xf6ln\"]", "error: line 3: not UTF-8"},
		"invalid":      {"a.json", "[{\"n\":1},\n{n:2}]", "error: line 2: invalid JSON"},
	})
}

// A pipe yields each job before more arrives.
func TestPipesAreNotHeldBack(t *testing.T) {
	for _, e := range []example{
		{"-", "PK\n", "PK"}, {"-", utf16le("x\r\n"), "x"}, {"a.jsonl", "{}\n", "{}"}, {"a.json", "[{},", "{}"},
		{"a.csv", "a;b\r1;x\r", `{"a":"1","b":"x"}`}, {"a.tsv", "a\tb\n1\t2\"\n", `{"a":"1","b":"2\""}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			in, out := io.Pipe()
			defer out.Close()
			got := make(chan string, 1)
			go func() { _, _ = io.WriteString(out, e.text) }() // fails only after the test
			go func() {
				for job, err := range Jobs(e.name, Layout{}, in) {
					got <- fmt.Sprint(string(job.Body), " ", err)
					return
				}
			}()
			synctest.Wait()
			if len(got) == 0 {
				t.Errorf("%q is held back", e.text)
			} else if job := <-got; job != e.want+" <nil>" {
				t.Errorf("%q: %s", e.text, job)
			}
		})
	}
}

// A pipe stops at the first row that is ambiguous or incomplete.
func TestPipesStop(t *testing.T) {
	for _, e := range []example{
		{"a.tsv", "a\tb\n1\tx\n2\t\"y\"\n", `{"a":"1","b":"x"} error: line 3: the quotes may`},
		{"a.csv", "Orders\na;b\n1;x\n", "error: line 2: contains ';'"},
		{"-", "one\ntw", "one error: line 2: broken"},
		{"a.csv", "a,b\n1,x\n2,y", `{"a":"1","b":"x"} error: line 3: broken`},
		{"a.tsv", "a\tb\n1\tx\n2\ty", `{"a":"1","b":"x"} error: line 3: broken`},
	} {
		in := io.MultiReader(strings.NewReader(e.text), iotest.ErrReader(errors.New("broken")))
		if got := stream(e.name, Layout{}, in); !matches(got, e.want) {
			t.Errorf("%q:\n got %s\nwant %s", e.text, got, e.want)
		}
	}
}

// Random tables that encoding/csv wrote give their own values, or an error.
func TestRandomTables(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"x", "y z", "7", ",", ";", "|", `"`, "\n", "ü"}
	rejected := 0
	const tables = 3000
	for range tables {
		var text bytes.Buffer
		w := csv.NewWriter(&text)
		w.Comma = rune(separators[random.IntN(len(separators))])
		rows, want := [][]string{{"a", "b"}}, []string(nil)
		for range 1 + random.IntN(4) {
			row := []string{"v", ""}
			for range random.IntN(6) {
				row[random.IntN(2)] += pieces[random.IntN(len(pieces))]
			}
			body, err := json.Marshal(map[string]string{"a": row[0], "b": row[1]})
			if err != nil {
				t.Fatal(err)
			}
			rows, want = append(rows, row), append(want, string(body))
		}
		if err := w.WriteAll(rows); err != nil {
			t.Fatal(err)
		}
		name := map[bool]string{true: "a.tsv", false: "a.csv"}[w.Comma == '\t']
		if got := file(name, Layout{}, text.String()); strings.HasPrefix(got, "error: line ") {
			rejected++
		} else if got != strings.Join(want, " ") {
			t.Fatalf("%q:\n got %s\nwant %s", &text, got, want)
		}
	}
	if rejected > tables/100 {
		t.Errorf("%d of %d valid tables were rejected", rejected, tables)
	}
}

// A file that passes Check yields no error afterwards.
func FuzzCheck(f *testing.F) {
	for _, seed := range []string{"a,b\n1,\"x\"\n", "sep=;\n;a\n0;x", "a\tb\n\"\t\"\n", "[1,{}]", utf16le("a\r\nb")} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, name := range []string{"a.csv", "a.tsv", "a.json", "a.jsonl"} {
			report, err := Check(name, Layout{}, func() io.Reader { return strings.NewReader(text) })
			if err != nil {
				continue
			}
			for job, err := range Jobs(name, report.Layout, strings.NewReader(text)) {
				if err != nil || !json.Valid(job.Body) {
					t.Fatalf("%s: %q, %v", name, job.Body, err)
				}
			}
		}
	})
}
