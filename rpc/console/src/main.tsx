import { render } from "preact";
import "./console.css";
import "./states.css";
import { App } from "./shell/app";

render(<App />, document.body);
