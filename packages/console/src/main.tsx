import { render } from 'preact'
import { App } from './app.tsx'
import { ignoreDoubleClicks } from './layout/double-clicks.ts'
import { keepFocus } from './layout/keep-focus.ts'

ignoreDoubleClicks()
keepFocus()
render(<App />, document.body)
