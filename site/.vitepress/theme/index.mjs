export { default } from 'vitepress/theme'

// After the default theme, whose rules it overrides.
import './style.css'
