package grant_test

import _ "github.com/conclavehq/conclave/sdk" // sets fault.Build and fault.As
