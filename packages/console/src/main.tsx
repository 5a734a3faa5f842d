import { render } from 'preact'
import { App } from './app.tsx'
import { keepFocus } from './layout/keep-focus.ts'

keepFocus()
render(<App />, document.body)
